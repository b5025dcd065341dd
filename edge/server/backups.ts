// /v1/backups: what `rivulet backup` and `rivulet restore` ask of a node (src/backup/protocol.ts).

import { theCluster } from "../../src/authorize.ts";
import type { RouteName } from "../../src/backup/protocol.ts";
import type { HttpAnswer } from "../http/message.ts";
import { answerPacked, packedRoute } from "./packed-questions.ts";
import { forCaller } from "./leaving.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Route } from "./route.ts";
import { nodePart } from "./services.ts";

const forCommands = { ...packedRoute, since: 3, auditsItself: true } as const;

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
  const { caller, services } = call;
  const { security } = services;
  // A backup holds commits and silences an alert. The rights to read, which vouch for that, are not enforced yet.
  if (security.mode === "observe" && !security.authorize(caller, "alter", theCluster))
    return call.refuse(call.denial("alter", theCluster));
  const backups = nodePart(services, "backups");
  return await answerPacked(call, name, { load: () => Promise.resolve({ answer: backups }) });
}
