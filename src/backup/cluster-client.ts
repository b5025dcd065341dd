// A cluster as the commands ask it (protocol.ts).
//
// Promise: all questions go to the cluster that answered the first; they outlast elections and the death of a node, if the
// client knows another.

import { pack } from "msgpackr";
import { unpackFromStranger } from "../bytes/message-pack.ts";
import { RivuletError, type Client } from "../../edge/client/client.ts";
import { codes, Fault, type Code } from "../errors.ts";
import { exchanges, type Answer, type Question, type Verb } from "./protocol.ts";
import { tryPatiently, type Patience } from "./tries.ts";

export interface Cluster extends Answer<"identify"> {
  /** Throws Fault, or RivuletError where no node answers. */
  ask<V extends Verb>(verb: V, question: Question<V>): Promise<Answer<V>>;
}

/** An earlier try of the same question is still at work, or this node has not heard of it yet. */
const passing: ReadonlySet<Code> = new Set([
  "expected_offset_mismatch",
  "topic_already_exists",
  "duplicate_resource",
  "unknown_topic_or_partition",
]);

/** The first question is asked three times only: a wrong address is told at once. Throws as ask() does. */
export async function reachCluster(
  nodes: Pick<Client, "fetch">,
  patience: Patience,
): Promise<Cluster> {
  const asker =
    (clusterId: string | null): Cluster["ask"] =>
    (verb, question) =>
      tryPatiently(
        patience,
        (signal) => send(nodes, { clusterId, verb, question }, signal),
        (thrown, tries) => (clusterId !== null || tries < 3) && mayPass(thrown),
      );
  const found = await asker(null)("identify", {});
  return { ...found, ask: asker(found.clusterId) };
}

async function send<V extends Verb>(
  nodes: Pick<Client, "fetch">,
  asked: { readonly clusterId: string | null; readonly verb: V; readonly question: Question<V> },
  signal: AbortSignal,
): Promise<Answer<V>> {
  const { route, answer } = exchanges[asked.verb];
  const headers = { "content-type": "application/vnd.msgpack" };
  const request = { method: "POST", headers, body: pack(asked), signal } as const;
  const response = await nodes.fetch(`/v1/backups/${route}`, request);
  const body = await response.arrayBuffer().catch((cause: unknown) => {
    throw new Fault("node_unreachable", "The node's answer broke off", { cause });
  });
  if (!response.ok) throw problemOf(response.status, Buffer.from(body).toString());
  const read = unpackFromStranger(new Uint8Array(body), Infinity);
  return answer(read.ok ? read.value : null, asked.verb) as Answer<V>;
}

function problemOf(status: number, body: string): Fault {
  try {
    const { code, detail } = JSON.parse(body) as { code: Code; detail: string };
    if (code === "not_found")
      return new Fault("unsupported_version", "The node knows no backups: upgrade it first");
    if (Object.hasOwn(codes, code)) return new Fault(code, `${detail} (${code})`);
  } catch {
    // A proxy's own page.
  }
  if (status === 413)
    return new Fault(
      "body_too_large",
      "A proxy answers 413: let it take bodies of 17 MiB (nginx: client_max_body_size 17m), or call a node directly",
    );
  return new Fault("node_unreachable", `The answer is ${status}; is a Rivulet node there?`);
}

const mayPass = (thrown: unknown): boolean =>
  thrown instanceof Fault
    ? thrown.retryable || passing.has(thrown.code)
    : thrown instanceof RivuletError;
