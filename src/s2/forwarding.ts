// Appends go to the node that leads their stream, and are sequenced there.
//
// Why: the condition on the log's end makes it right at any node, but not fair. A node that has just written knows the end and
// wins again; one that wanted to fence it out waited 10 s. The call's body is msgpack of `Forwarded`, its answer a list of `Told`.

import { pack, unpack } from "msgpackr";
import type { LocalBroker } from "../broker/local-broker.ts";
import { Fault } from "../errors.ts";
import type { CallResult, IncomingCall } from "../transport/calls.ts";
import type { Stream } from "./catalog.ts";
import { S2Error, s2ErrorOf } from "./errors.ts";
import { appendVerb } from "./verb.ts";
import { topicOf } from "./names.ts";
import { hasCommand, type AppendAck } from "./records.ts";
import type { Append } from "./sequencing.ts";

interface Forwarded {
  readonly stream: Stream;
  readonly sessions: readonly Append["session"][];
  readonly appends: readonly (Omit<Append, "session"> & { readonly session: number })[];
}

type Told = AppendAck | Pick<S2Error, "status" | "body">;

const timeoutMs = 20_000;

/** What the leader has made of each. null: nothing was written, and this node must try by itself. Rejects with a Fault. */
export async function forward(
  { cluster, internals: { calls, nodeId } }: LocalBroker,
  stream: Stream,
  group: readonly Append[],
): Promise<readonly (AppendAck | S2Error)[] | null> {
  const to = cluster.leaderIdOf(topicOf(stream.basin, stream.name), 0);
  if (to === null || to === nodeId || !cluster.reaches(to)) return null;
  const sessions = [...new Set(group.map(({ session }) => session))];
  const appends = group.map(({ input, timestamping, session }) => ({
    input,
    timestamping,
    session: sessions.indexOf(session),
  }));
  const body = [pack({ stream, sessions, appends } satisfies Forwarded)];
  const expires = group.some(({ input }) => hasCommand(input));
  try {
    const answer = await calls.call({ to, verb: appendVerb, head: null, body, timeoutMs, expires });
    const told = unpack(answer.body) as readonly Told[];
    return told.map((one) => ("status" in one ? new S2Error(one.status, one.body) : one));
  } catch (thrown) {
    if (thrown instanceof Fault && thrown.sideEffects === "none") return null;
    throw thrown;
  }
}

/** The leader's side. `append` takes its place in the stream's order before it returns. */
export async function answerForwarded(
  { body }: IncomingCall,
  append: (stream: Stream, append: Append) => Promise<AppendAck>,
): Promise<CallResult> {
  const { stream, sessions, appends } = unpack(body) as Forwarded;
  const told = appends.map((one) =>
    append(stream, { ...one, session: sessions[one.session] }).catch((thrown: unknown): Told => {
      const { status, body } = s2ErrorOf(thrown);
      return { status, body };
    }),
  );
  return { head: null, body: [pack(await Promise.all(told))] };
}
