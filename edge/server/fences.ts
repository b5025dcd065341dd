// PUT|DELETE .../partitions/{p}/fence: the token that conditional writes must show, so that a writer that was replaced is
// kept out. Left to others: comparing it (the partition), showing it (Rivulet-Fence, write.ts).

import type { FenceChange } from "../../src/broker/fences.ts";
import type { HttpAnswer } from "../http/message.ts";
import { headerNames } from "../contract/names.ts";
import { fenceSchema } from "../contract/schemas.ts";
import type { RouteContext } from "./route-context.ts";
import { unknownTopic } from "./positions.ts";
import { route, type Answer, type Fields, type Route } from "./route.ts";

const path = "/v1/topics/{topic}/partitions/{partition}/fence";
const answers: Readonly<Record<number, Answer>> = {
  200: { description: "What holds for every append behind this answer", shape: "Fence" },
};

const clearHeaders = {
  [headerNames.fence]: {
    schema: { ...fenceSchema, description: "As expected, where the body names no token" },
  },
} as const satisfies Fields;

export const fenceRoutes: readonly Route[] = [
  route({
    id: "setFence",
    method: "PUT",
    path,
    summary: "Set a partition's fence token: writers that show another one are refused from now on",
    action: "alter",
    resource: "topic",
    redirects: true,
    json: "SetFence",
    answers,
    handle: change,
  }),
  route({
    id: "clearFence",
    method: "DELETE",
    path,
    summary: "Clear a partition's fence token",
    action: "alter",
    resource: "topic",
    headers: clearHeaders,
    redirects: true,
    bodies: { "application/json": "ClearFence" },
    optionalBody: true,
    answers,
    async handle(call) {
      const body = await call.optionalJsonBody("ClearFence");
      if (!body.ok) return call.refuse(body);
      const { token, expected = token ?? call.header[headerNames.fence] } = body.value;
      const wanted = expected === undefined ? { token: null } : { token: null, expected };
      return change(call as unknown as RouteContext, wanted);
    },
  }),
];

async function change(call: RouteContext, wanted: FenceChange): Promise<HttpAnswer> {
  const { broker } = call.services;
  if (broker.topics.named(call.topic) === null) return call.refuse(unknownTopic(call));
  const outcome = await broker.records.setFence(call.topic, call.partition, wanted);
  if (!outcome.ok) return call.refuse(outcome);
  return call.json(200, { partition: call.partition, token: wanted.token });
}
