// Who the reader is and what they may do, so that no page offers what would be refused. The node decides all the same.

import { signal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { path } from "./address.ts";
import { useAnswer } from "./polling.ts";
import { v1, wantsCredential } from "./request.ts";
import type { Session } from "./shapes.ts";

export const auditTopic = "__audit_log";

/** As it was told last; null: not yet. */
export const session = signal<Session | null>(null);

/** Why the node serves nobody, in its own words: it was removed, or stops. */
export const farewell = signal<string | null>(null);

/** Keeps `session` up to date for the page's topic or group. false until the node has answered, or failed to. */
export function useSession(): boolean {
  const [section, name = null] = path.value;
  // A subject has the rights of the topic that it is named after.
  const topics = new Map([
    ["access", auditTopic],
    ["topics", name],
    ["schemas", name?.replace(/-(key|value)$/, "")],
  ]);
  const topic = topics.get(section) ?? null;
  const group = section === "groups" ? name : null;
  const { value, problem } = useAnswer<Session>(v1(["session"], { topic, group }), 3_000);
  useLayoutEffect(() => {
    const last = session.peek();
    const next = value ?? (last && { ...last, allowed: { ...last.allowed, topic: [], group: [] } });
    wantsCredential.value = next?.auth === "on";
    if (JSON.stringify(next) !== JSON.stringify(last)) session.value = next;
  }, [value]);
  useLayoutEffect(() => {
    farewell.value = problem?.code === "shutting_down" ? problem.message : null;
  }, [problem]);
  return session.value !== null || problem !== null;
}

export const isChecked = (): boolean => session.value?.auth === "on";
/** Lists and counts may leave something out, and the node does not tell whether they do. */
export const seesPart = (): boolean => isChecked() && !session.value!.superUser;
export const isAnonymous = (): boolean => session.value?.principal === "User:ANONYMOUS";

/** On the cluster, or on the topic or group of this page. */
export const may = (action: string, on: keyof Session["allowed"]): boolean =>
  !isChecked() || session.value!.allowed[on].includes(action);

/** Under some name. */
export const mayCreateTopics = (): boolean =>
  may("create", "cluster") ||
  session.value!.may?.some((right) => right["do"] === "create") === true ||
  session.value!.acls.some(
    ({ permission, resourceType, operation }) =>
      permission === "allow" && resourceType === "topic" && ["create", "all"].includes(operation),
  );

/** "billing" of "User:billing" */
export const userName = (principal: string): string => principal.replace(/^User:/, "");
