// The connectors, and one connector: its tasks and what troubles them, its settings, its log.

import {
  ChangeConnector,
  CreateConnector,
  EditConnector,
  linesOf,
  shortClass,
  type Settings,
} from "../actions/connector.tsx";
import { href, param } from "../address.ts";
import { count, timeWithin } from "../format.ts";
import { actionHref } from "../parts/action-dialog.tsx";
import { Breadcrumb, Missing, Pending, Table, type Column } from "../parts/layout.tsx";
import { Icon } from "../parts/marks.tsx";
import { useAnswer } from "../polling.ts";
import { connectPath, v1 } from "../request.ts";
import { may } from "../session.ts";

interface Task {
  readonly task: number;
  readonly state: string;
  readonly nodeId: number | null;
  readonly trace: string | null;
  readonly warnings: readonly string[];
  readonly report: {
    readonly records?: number;
    readonly skipped?: number;
    readonly topics?: string[];
  };
}

interface Connector {
  readonly name: string;
  readonly type: string;
  readonly class: string;
  readonly target: string;
  readonly leaves: string | null;
  readonly tasks: readonly Task[];
}

export function ConnectorsPage() {
  const answer = useAnswer<{ items: Connector[] }>(v1(["connectors"]));
  return (
    <div class="page">
      <header class="top">
        <h1>Connectors</h1>
        {may("alter_configs", "cluster") && (
          <a class="button primary" href={actionHref("create")}>
            <Icon name="plus" /> Create
          </a>
        )}
      </header>
      <Pending answer={answer} />
      <Table
        label="Connectors"
        columns={columns}
        rows={answer.value?.items ?? []}
        keyOf={({ name }) => name}
      />
      {answer.value?.items.length === 0 && (
        <p class="empty">
          No connector yet. One brings a database's changes in, or a topic's records out.
        </p>
      )}
      {param("do") === "create" && <CreateConnector />}
    </div>
  );
}

const State = ({ task }: { readonly task: Task }) => (
  <span class={task.trace === null ? undefined : "lag late"}>
    {task.state}
    {task.warnings.length > 0 && ", with warnings"}
  </span>
);

const worstOf = (tasks: readonly Task[]): Task =>
  tasks.find(({ trace }) => trace !== null) ??
  tasks.find(({ state, warnings }) => state !== "running" || warnings.length > 0) ??
  tasks[0];

const columns: readonly Column<Connector>[] = [
  {
    title: "Connector",
    class: "name",
    cell: ({ name }) => <a href={href("connectors", name)}>{name}</a>,
  },
  { title: "Type", class: "wide", cell: ({ type }) => type },
  { title: "Class", class: "wide", cell: (one) => shortClass(one.class) },
  { title: "State", cell: ({ tasks }) => <State task={worstOf(tasks)} /> },
];

const taskColumns: readonly Column<Task>[] = [
  { title: "Task", cell: ({ task }) => task },
  { title: "State", cell: (task) => <State task={task} /> },
  { title: "Node", class: "number wide", cell: ({ nodeId }) => nodeId },
  { title: "Records", class: "number", cell: ({ report }) => count(report.records ?? 0) },
  { title: "Skipped", class: "number wide", cell: ({ report }) => count(report.skipped ?? 0) },
];

export function ConnectorPage({ name }: { readonly name: string }) {
  const { value: connector, problem } = useAnswer<Connector>(v1(["connectors", name]));
  const config = useAnswer<Settings>(connectPath(["connectors", name, "config"]), 10_000);
  const settings = config.value;
  if (connector === null) return <Missing title={name}>{problem?.message ?? "Loading"}</Missing>;
  const { tasks, target, leaves } = connector;
  const hasDeadLetters = Boolean(settings?.["errors.deadletterqueue.topic.name"]);
  const actions = [
    target === "running" ? "Pause" : "Resume",
    "Restart",
    "Edit",
    ...(hasDeadLetters ? ["Retry"] : []),
    "Delete",
  ];
  const topics = [...new Set(tasks.flatMap(({ report }) => report.topics ?? []))].slice(0, 20);
  return (
    <div class="page connector">
      <header class="top">
        <Breadcrumb section="Connectors" name={name} />
        <p class="facts">
          <span>
            {connector.type} <b>{shortClass(connector.class)}</b>
          </span>
          {topics.map((topic) => (
            <a key={topic} class="link" href={href("topics", topic)}>
              {topic}
            </a>
          ))}
        </p>
      </header>
      {may("alter_configs", "cluster") && (
        <p class="actions">
          {actions.map((title) => (
            <a key={title} class="button" href={actionHref(title.toLowerCase())}>
              {title}
            </a>
          ))}
        </p>
      )}
      {param("do") === "edit" && <EditConnector name={name} />}
      <Pending answer={{ value: connector, problem }} />
      <Table label="Tasks" columns={taskColumns} rows={tasks} keyOf={({ task }) => task} />
      {tasks.flatMap(({ task, trace, warnings }) =>
        [...(trace?.split(/\n(?:\s+at|Caused by:) /, 1) ?? []), ...warnings].map((text) => (
          <p key={`${task} ${text}`} class="problem">
            Task {task}: {text}
          </p>
        )),
      )}
      {target !== "running" && leaves !== null && <p class="problem">{leaves}</p>}
      <h2>Settings</h2>
      <Pending answer={config} />
      {settings && <Lines lines={linesOf(settings).split("\n")} />}
      <Log name={name} />
      <ChangeConnector name={name} type={connector.type} action={param("do")} leaves={leaves} />
    </div>
  );
}

function Log({ name }: { readonly name: string }) {
  type Line = { time: number; task: number; message: string };
  const answer = useAnswer<{ items: Line[] }>(v1(["connectors", name, "logs"]));
  const lines = answer.value?.items
    .slice(-200)
    .map(({ time, task, message }) => `${timeWithin(time, 0)}  task ${task}  ${message}`);
  return (
    <>
      <h2>Log, newest first</h2>
      <Pending answer={answer} />
      {lines && <Lines lines={lines.length > 0 ? lines.toReversed() : ["Nothing yet"]} />}
    </>
  );
}

const Lines = ({ lines }: { readonly lines: readonly string[] }) => (
  <pre class="json">
    {lines.map((line, i) => (
      <div key={i}>{line}</div>
    ))}
  </pre>
);
