// What can be done to a subscription: make it, and the actions that need no form.

import { useState } from "preact/hooks";
import { href } from "../address.ts";
import type { Attempt } from "../pages/push.tsx";
import { ActionDialog } from "../parts/action-dialog.tsx";
import { Field } from "../parts/form.tsx";
import { useAnswer, useDebounced } from "../polling.ts";
import { v1 } from "../request.ts";

const orders = [
  ["none", "In any order"],
  ["key", "In order for each key"],
  ["partition", "In order for each partition"],
] as const;

export function CreateSubscription() {
  const [name, setName] = useState("");
  const [topics, setTopics] = useState("");
  const [url, setUrl] = useState("");
  const [ordered, setOrdered] = useState("none");
  const [dead, setDead] = useState("");
  // PUT would replace one of that name.
  const typed = useDebounced(name);
  const { value, problem } = useAnswer(typed ? v1(["subscriptions", typed]) : null);
  const isFree = typed === name && problem?.retryable === false;
  const body = {
    group: name,
    topics: topics.match(/[^\s,]+/g),
    url,
    ordered,
    ...(dead && { deadLetterTopic: dead }),
  };
  return (
    <ActionDialog<{ secret: string }>
      title="Create subscription"
      effect={
        problem?.retryable
          ? `Cannot tell yet whether the name is free: ${problem.message}`
          : value === null
            ? "The records are read with your rights and posted to the URL: from the earliest on, or from where a group of this name stands."
            : `There is a subscription ${typed} already.`
      }
      request={
        isFree && body.topics && url
          ? { method: "PUT", path: v1(["subscriptions", name]), body }
          : null
      }
      done={({ secret }) => ({ text: forTarget, secret, next: href("push", name) })}
    >
      <Field label="Name" value={name} set={setName} />
      <Field label="Topics" placeholder="orders, refunds" value={topics} set={setTopics} />
      <Field label="URL" placeholder="https://example.com/hook" value={url} set={setUrl} />
      <Field label="Order" value={ordered} set={setOrdered} options={orders} />
      <Field
        label="Dead-letter topic"
        placeholder="None: try for ever"
        value={dead}
        set={setDead}
      />
    </ActionDialog>
  );
}

const forTarget = "Give this secret to the target.";

const actions: Readonly<Record<string, readonly [title: string, effect: string]>> = {
  pause: ["Pause subscription", "Requests that are under way are finished."],
  resume: ["Resume subscription", "It goes on where it was."],
  test: ["Send a test", "The target gets a signed delivery without records."],
  rotate: ["Rotate secret", "For a day deliveries are signed with the old secret and the new one."],
  delete: ["Delete subscription", "Its group stays where it is."],
};

export function ChangeSubscription({ name, action }: Readonly<Record<"name" | "action", string>>) {
  if (!Object.hasOwn(actions, action)) return null;
  const [title, effect] = actions[action];
  const path = v1(["subscriptions", name]);
  const isGone = action === "delete";
  return (
    <ActionDialog<Attempt & { secret?: string }>
      {...{ title, effect }}
      request={
        isGone
          ? { method: "DELETE", path }
          : {
              method: "POST",
              path: `${path}/${action}`,
              body: action === "rotate" ? {} : undefined,
            }
      }
      confirm={isGone ? name : undefined}
      done={({ secret, status, error }) => {
        if (isGone) return { text: `Deleted ${name}.`, next: href("push") };
        if (action === "test") return { text: `Answer: ${status ?? "none"}. ${error ?? ""}` };
        return { text: secret === undefined ? "Done." : forTarget, secret };
      }}
    />
  );
}
