// /v1/backups: what `rivulet backup` and `rivulet restore` ask of a node (src/backup/protocol.ts).

import { theCluster } from "../../src/authorize.ts";
import type { RouteName } from "../../src/backup/protocol.ts";
import { refuse } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import type { HttpAnswer } from "../http/message.ts";
import { recordsInTurn } from "./page.ts";
import { endTurn } from "./request-context.ts";
import { respond } from "./response-headers.ts";
import { forCaller } from "./leaving.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Route } from "./route.ts";
import { nodePart } from "./services.ts";

const messagePack = "application/vnd.msgpack";
/** The largest batch, and the words around it. */
const questionBytesMax = limits.requestBodyBytesMax + 1_024;
const forCommands = {
  method: "POST",
  since: 3,
  resource: "cluster",
  auditsItself: true,
  bodies: { [messagePack]: null },
  answers: { 200: { description: "The answer", shape: null, mediaType: messagePack } },
} as const;

export const backupRoutes: readonly Route[] = [
  route({
    ...forCommands,
    id: "readForBackup",
    path: "/v1/backups/reads",
    summary:
      "For rivulet backup: the cluster at one moment, and the records of topics that the caller may read",
    action: "describe",
    quota: "consumer_byte_rate",
    handle: (call) => answer(call, "reads"),
  }),
  route({
    ...forCommands,
    id: "changeForRestore",
    path: "/v1/backups/changes",
    summary:
      "For rivulet restore: new topics with records at their old offsets, groups, access rules",
    action: "alter",
    isProcedure: true,
    // It goes on without its caller, but not without its caller's right: it can add keys.
    handle: (call) => forCaller(call, () => answer(call, "changes"), new AbortController().signal),
  }),
];

async function answer(call: RouteContext, name: RouteName): Promise<HttpAnswer> {
  const { caller, context, services } = call;
  const { security } = services;
  // A backup holds commits and silences an alert. The rights to read, which vouch for that, are not enforced yet.
  if (security.mode === "observe" && !security.authorize(caller, "alter", theCluster))
    return call.refuse(call.denial("alter", theCluster));
  const backups = nodePart(services, "backups");
  if (call.mediaType !== messagePack)
    return call.refuse(refuse("unsupported_media_type", `The body must be ${messagePack}`));
  const body = await call.body(questionBytesMax);
  if (!(body instanceof Uint8Array)) return call.refuse(body);
  endTurn(context);
  context.request.body?.keep(body.length);
  const lapsed = call.lapsed();
  if (lapsed !== null) return call.refuse(lapsed);
  const answered = await backups(name, body, {
    caller,
    signal: context.request.signal,
    records: recordsInTurn(call),
  });
  call.charge("consumer_byte_rate", answered.length);
  const ended = name === "reads" ? call.lapsed() : null;
  if (ended !== null) return call.refuse(ended);
  return respond(context, { status: 200, type: messagePack }, answered);
}
