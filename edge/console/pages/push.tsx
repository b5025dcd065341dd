// The subscriptions, and one subscription: how it is doing, and what its target has answered.

import { ChangeSubscription, CreateSubscription } from "../actions/subscription.tsx";
import { href, param } from "../address.ts";
import { count, counted, dateTime, duration } from "../format.ts";
import { actionHref } from "../parts/action-dialog.tsx";
import { Breadcrumb, Missing, Pending, Table, type Column } from "../parts/layout.tsx";
import { Icon } from "../parts/marks.tsx";
import { useAnswer } from "../polling.ts";
import { v1 } from "../request.ts";
import { seesPart } from "../session.ts";

export interface Attempt {
  readonly id: string;
  readonly time: number;
  readonly tookMs: number;
  readonly attempt: number;
  readonly records: number;
  readonly status: number | null;
  readonly error: string | null;
}

interface Subscription extends Record<"name" | "state" | "url" | "group" | "owner", string> {
  readonly topics: readonly string[];
  readonly deadLetterTopic: string | null;
  readonly status: {
    readonly node: number;
    readonly problem: string | null;
    readonly lag: number | null;
    readonly acknowledged: number;
    readonly givenUp: number;
    readonly lastAttempt: Attempt | null;
  };
}

export function PushPage() {
  const query = { status: "true", after: param("after") };
  const answer = useAnswer<{ items: Subscription[]; next: string | null }>(
    v1(["subscriptions"], query),
  );
  const { items, next } = answer.value ?? {};
  return (
    <div class="page">
      <header class="top">
        <h1>Push</h1>
        <a class="button primary" href={actionHref("create")}>
          <Icon name="plus" /> Create
        </a>
      </header>
      <Pending answer={answer} />
      <Table
        label="Subscriptions"
        columns={columns}
        rows={items ?? []}
        keyOf={({ name }) => name}
      />
      {items?.length === 0 && (
        <p class="empty">
          {seesPart() ? "There is no subscription that you may see" : "No subscription yet"}. One
          posts a topic's records to a URL.
        </p>
      )}
      {next && (
        <a class="button" href={`${href("push")}?after=${next}`}>
          Next
        </a>
      )}
      {param("do") === "create" && <CreateSubscription />}
    </div>
  );
}

function State({ state, status: { problem, lastAttempt } }: Subscription) {
  const isFailing = state === "active" && typeof lastAttempt?.error === "string";
  const word = problem === null ? (isFailing ? "failing" : state) : "stalled";
  return (
    <span class={word === "active" || word === "paused" ? undefined : "lag late"}>{word}</span>
  );
}

const columns: readonly Column<Subscription>[] = [
  {
    title: "Subscription",
    class: "name",
    cell: ({ name }) => <a href={href("push", name)}>{name}</a>,
  },
  { title: "Topics", class: "wide", cell: ({ topics }) => topics.join(", ") },
  { title: "Target", class: "wide", cell: ({ url }) => new URL(url).host },
  { title: "State", cell: (one) => <State {...one} /> },
  { title: "Lag", class: "number", cell: ({ status: { lag } }) => lag !== null && count(lag) },
];

const attemptColumns: readonly Column<Attempt>[] = [
  { title: "Time", cell: ({ time }) => dateTime(time).slice(11) },
  { title: "Attempt", class: "number wide", cell: ({ attempt }) => attempt },
  { title: "Records", class: "number wide", cell: ({ records }) => count(records) },
  { title: "Took", class: "number wide", cell: ({ tookMs }) => duration(tookMs) },
  {
    title: "Answer",
    class: "answer",
    cell: ({ status, error }) => (
      <>
        <span class={error === null ? undefined : "lag late"}>{status ?? "none"}</span> {error}
      </>
    ),
  },
];

export function SubscriptionPage({ name }: { readonly name: string }) {
  const { value, problem } = useAnswer<Subscription>(v1(["subscriptions", name]));
  const attempts = useAnswer<{ items: Attempt[] }>(v1(["subscriptions", name, "attempts"]));
  if (value === null) return <Missing title={name}>{problem?.message ?? "Loading"}</Missing>;
  const { status, ...settings } = value;
  const { state, topics, deadLetterTopic: dead } = settings;
  return (
    <div class="page connector">
      <header class="top">
        <Breadcrumb section="Push" name={name} />
        <p class="facts">
          <State {...value} />
          {[...topics, ...(dead === null ? [] : [dead])].map((topic) => (
            <a key={topic} class="link" href={href("topics", topic)}>
              {topic}
            </a>
          ))}
        </p>
      </header>
      <p class="actions">
        {[state === "active" ? "Pause" : "Resume", "Test", "Rotate", "Delete"].map((title) => (
          <a key={title} class="button" href={actionHref(title.toLowerCase())}>
            {title}
          </a>
        ))}
      </p>
      <Pending answer={{ value, problem }} />
      <p>
        {status.lag !== null && `Not done yet: ${counted(status.lag, "record")}. `}
        Node {status.node} has delivered {count(status.acknowledged)} and given up{" "}
        {count(status.givenUp)}.
      </p>
      {status.problem !== null && <p class="problem">{status.problem}</p>}
      {state === "ended" && <p class="problem">Its target has answered 410 Gone.</p>}
      <h2>Attempts, newest first</h2>
      <Pending answer={attempts} />
      <Table
        label="Attempts"
        columns={attemptColumns}
        rows={attempts.value?.items ?? []}
        keyOf={({ id, time }) => `${id} ${time}`}
      />
      {attempts.value?.items.length === 0 && <p class="empty">None yet at this node.</p>}
      <h2>Settings</h2>
      <pre class="json">
        {Object.entries(settings).map(([key, one]) => (
          <div key={key}>{`${key}: ${JSON.stringify(one)}`}</div>
        ))}
      </pre>
      <ChangeSubscription name={name} action={param("do")} />
    </div>
  );
}
