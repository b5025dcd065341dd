// A node's side of backups and restores: reads a question (protocol.ts) and has it answered.

import { Packr } from "msgpackr";
import { Rejection } from "../durable-streams/rejection.ts";
import { Fault } from "../errors.ts";
import { clusterIdOf, type MirrorParts } from "../mirror/site.ts";
import type { Asked, Asker } from "../mirror/source.ts";
import { S2Error } from "../s2/errors.ts";
import { unpackFromStranger } from "../bytes/message-pack.ts";
import { restoreAccess, setAudience } from "./access.ts";
import { finish, takeCut } from "./cut.ts";
import { restoreGroup } from "./groups.ts";
import { append, compare, read, sum } from "./logs.ts";
import { envelope, exchanges } from "./protocol.ts";
import type { Answer, Question, RouteName, Verb } from "./protocol.ts";
import { begin, open } from "./restored-topics.ts";
import { restoreStreams } from "./durable-streams.ts";
import { restoreS2Streams } from "./s2-streams.ts";

const handlers: {
  readonly [V in Verb]: (asked: Asked, question: Question<V>) => Promise<Answer<V>>;
} = {
  identify: async (asked) => ({ clusterId: clusterIdOf(asked), auth: asked.security.mode }),
  cut: takeCut,
  compare,
  read,
  finish,
  begin,
  append,
  sum,
  group: restoreGroup,
  open,
  streams: (asked, question) => restoreStreams(asked, question).catch(throwAsFault),
  s2Streams: (asked, question) => restoreS2Streams(asked, question).catch(throwAsFault),
  access: restoreAccess,
  audience: setAudience,
};

/** The door has asked for the route's right. The answer is owned by the caller. Throws Fault. */
export type AnswerBackup = (route: RouteName, body: Uint8Array, by: Asker) => Promise<Uint8Array>;

/** A group with an offset in every partition has a tenth of that. */
const changeValuesMax = 2_000_000;
/** A connector may have a setting named toJSON. */
const packr = new Packr({ useRecords: false, useToJSON: false });

export function backupAnswers(parts: MirrorParts): AnswerBackup {
  return async (route, body, by) => {
    const unpacked = unpackFromStranger(body, route === "changes" ? changeValuesMax : undefined);
    const { clusterId, verb, question } = envelope(unpacked.ok ? unpacked.value : null, "body");
    const own = clusterIdOf(parts);
    if ((clusterId ?? own) !== own)
      throw new Fault("wrong_cluster", `Another cluster is at this address now: ${own}`);
    if (exchanges[verb].route !== route)
      throw new Fault("invalid_request", `${verb} is not one of the ${route}`);
    const checked = exchanges[verb].question(question, verb) as never;
    return new Uint8Array(packr.pack(await handlers[verb]({ ...parts, ...by }, checked)));
  };
}

/** The catalogs of streams refuse in their own protocols' ways, which this route would take for bugs. */
function throwAsFault(thrown: unknown): never {
  if (!(thrown instanceof Rejection || thrown instanceof S2Error)) throw thrown;
  const { message } = thrown instanceof S2Error ? (thrown.body as { message: string }) : thrown;
  // Those before it in the question may be restored.
  throw new Fault("invalid_request", `Cannot restore a stream: ${message}`, {
    sideEffects: "unknown",
  });
}
