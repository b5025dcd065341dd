// /v1/mirrors: this cluster's mirrors of others. /v1/mirroring: what the mirrors of others ask of this one.

import { granted, refuse } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import type { RouteName } from "../../src/mirror/protocol.ts";
import type { EndpointBody } from "../contract/mirror-schemas.ts";
import { confirmCaller } from "./leaving.ts";
import { answerPacked, packedRoute } from "./packed-questions.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Route } from "./route.ts";
import { nodePart } from "./services.ts";

const ofCluster = { resource: "cluster", isProcedure: true } as const;
const betweenClusters = { ...ofCluster, ...packedRoute } as const;

export const mirrorRoutes: readonly Route[] = [
  route({
    ...ofCluster,
    id: "listMirrors",
    method: "GET",
    path: "/v1/mirrors",
    summary: "The mirrors that copy topics into this cluster",
    action: "describe",
    answers: { 200: { description: "All, by name", shape: "MirrorList" } },
    async handle(call) {
      const items = (await call.services.options.mirrors?.())?.list() ?? [];
      return call.json(200, {
        items: items.map((one) => ({ ...one, problems: shown(call, one.problems) })),
      });
    },
  }),
  route({
    ...ofCluster,
    id: "createMirror",
    method: "POST",
    path: "/v1/mirrors",
    summary: "Copy topics of another cluster from now on, with their offsets",
    action: "alter",
    auditsItself: true,
    json: "NewMirror",
    answers: { 201: { description: "The source has answered", shape: "Mirror" } },
    async handle(call, { name, from, pattern: topics, acls = true }) {
      const made = await (
        await mirrorsOf(call)
      ).create({ name, from: endpointOf(from), topics, acls });
      call.services.security.audit.changed(call.caller, "mirror.create", {
        name,
        from: from.urls,
        topics,
      });
      return call.json(201, made);
    },
  }),
  route({
    ...ofCluster,
    id: "describeMirror",
    method: "GET",
    path: "/v1/mirrors/{name}",
    summary: "A mirror's topics, their owner and their lag",
    action: "describe",
    answers: { 200: { description: "As both clusters tell now", shape: "MirrorStatus" } },
    async handle(call) {
      const { topics, problems, groupsAhead, ...status } = await (
        await mirrorsOf(call)
      ).status(call.name);
      return call.json(200, {
        ...status,
        problems: shown(call, problems),
        topics: shown(call, topics),
        groupsAhead: shown(call, groupsAhead),
      });
    },
  }),
  route({
    ...ofCluster,
    id: "deleteMirror",
    method: "DELETE",
    path: "/v1/mirrors/{name}",
    summary: "Stop copying; the topics stay, and keep their owner",
    action: "alter",
    answers: { 204: { description: "Deleted", shape: null } },
    async handle(call) {
      await (await mirrorsOf(call)).delete(call.name);
      return respond(call.context, { status: 204, type: null }, null);
    },
  }),
  route({
    ...ofCluster,
    id: "switchMirror",
    method: "POST",
    path: "/v1/mirrors/{name}/switch",
    summary: "Take the topics over without loss; the source mirrors them from `back`",
    action: "alter",
    json: "MirrorSwitch",
    answers: {
      202: { description: "Begun: the status tells when each is owned", shape: "MirrorTakeover" },
    },
    async handle(call, body) {
      const mirrors = await mirrorsOf(call);
      return call.json(202, await mirrors.switchOver(call.name, endpointOf(body.back)));
    },
  }),
  route({
    ...ofCluster,
    id: "promoteMirror",
    method: "POST",
    path: "/v1/mirrors/{name}/promote",
    summary: "Take the topics over from a dead source, without what was not copied",
    action: "alter",
    json: "MirrorPromotion",
    answers: { 200: { description: "They are owned here", shape: "MirrorPromoted" } },
    async handle(call, body) {
      if (!body.acceptLoss)
        return call.refuse(refuse("invalid_request", "Cannot promote: acceptLoss must be true"));
      const mirrors = await mirrorsOf(call);
      return call.json(200, await mirrors.promote(call.name, endpointOf(body.back)));
    },
  }),
  route({
    ...betweenClusters,
    id: "readForMirror",
    path: "/v1/mirroring/reads",
    summary: "Between clusters: topics, records, offsets and ACLs for a mirror",
    action: "read",
    resource: "topic",
    of: "each",
    handle: (call) => answerMirror(call, "reads"),
  }),
  route({
    ...betweenClusters,
    id: "changeForMirror",
    path: "/v1/mirroring/changes",
    summary: "Between clusters: give topics up to a mirror, and mirror them from there",
    action: "alter",
    auditsItself: true,
    handle: (call) => answerMirror(call, "changes"),
  }),
];

const answerMirror = (call: RouteContext, name: RouteName) =>
  answerPacked(call, name, { load: () => mirrorsOf(call), bytesMax: limits.adminBodyBytesMax });

async function mirrorsOf(call: RouteContext) {
  const load = nodePart(call.services, "mirrors");
  if (call.route.action === "alter") granted(await confirmCaller(call));
  return await load();
}

const endpointOf = ({ urls, token, ca }: EndpointBody) => ({
  urls,
  token: token ?? null,
  ca: ca ?? null,
});

function shown<T extends { readonly topic: string | null }>(
  { shows }: Pick<RouteContext, "shows">,
  rows: readonly T[],
): T[] {
  return rows.filter(({ topic }) => topic === null || shows(topic));
}
