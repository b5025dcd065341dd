// S2's API below /compat/s2. Loaded at the first request for it.
//
// Its operations are not rows of the door's own table: their errors are S2's. Each asks for its right once it knows the names.

import type { Action } from "../../../../src/authorize.ts";
import { granted } from "../../../../src/errors.ts";
import { s2Error, s2ErrorOf } from "../../../../src/s2/errors.ts";
import { mediaTypes } from "../../../contract/names.ts";
import type { HttpAnswer } from "../../../http/message.ts";
import { answerCompat, undeclared } from "../../compat-route.ts";
import type { RequestContext } from "../../request-context.ts";
import { respond } from "../../response-headers.ts";
import type { RouteContext } from "../../route-context.ts";
import type { Method, Route } from "../../route.ts";
import type { Services } from "../../services.ts";
import { throttle } from "../../throttling.ts";
import * as admin from "./admin.ts";
import { append } from "./appends.ts";
import type { Call } from "./call.ts";
import { s2Path } from "./path.ts";
import { checkTail, read } from "./reads.ts";

type Handler = (call: Call) => Promise<HttpAnswer>;

export const operations: readonly (readonly [line: `${Method} /${string}`, Action, Handler])[] = [
  ["GET /basins", "describe", admin.listBasins],
  ["POST /basins", "create", admin.createBasin],
  ["GET /basins/{name}", "describe_configs", admin.getBasinConfig],
  ["PUT /basins/{name}", "create", admin.ensureBasin],
  ["PATCH /basins/{name}", "alter_configs", admin.reconfigureBasin],
  ["DELETE /basins/{name}", "delete", admin.deleteBasin],
  ["GET /streams", "describe", admin.listStreams],
  ["POST /streams", "create", admin.createStream],
  ["GET /streams/{name}", "describe_configs", admin.getStreamConfig],
  ["PUT /streams/{name}", "create", admin.ensureStream],
  ["PATCH /streams/{name}", "alter_configs", admin.reconfigureStream],
  ["DELETE /streams/{name}", "delete", admin.deleteStream],
  ["GET /streams/{name}/records/tail", "describe", checkTail],
  ["GET /streams/{name}/records", "read", read],
  ["POST /streams/{name}/records", "write", append],
];

const rates: Partial<Record<Action, "producer_byte_rate" | "consumer_byte_rate">> = {
  write: "producer_byte_rate",
  read: "consumer_byte_rate",
};

const table = operations.map(([line, action, handle]) => {
  const [method, path] = line.split(" ") as [Method, string];
  const pattern = new RegExp(`^${s2Path}/v1${path.replace("{name}", "([^/]+)")}$`);
  const route: Route = {
    id: "s2",
    method,
    path: s2Path,
    summary: line,
    action,
    resource: "named_in_body",
    ...undeclared,
    handle: async (http) => await handle(await callOf(http, pattern)),
  };
  return { pattern, route };
});

const notFound = `S2's basins and streams are at ${s2Path}/v1, which is what the SDK's endpoints end with`;
const ofAccounts = new RegExp(`^${s2Path}/v1/(access-tokens|metrics|locations)\\b`);

/** Never rejects. */
export async function answerS2(services: Services, context: RequestContext): Promise<HttpAnswer> {
  try {
    if (ofAccounts.test(context.path))
      throw s2Error("not_implemented", "Use the node's own: /v1/api-keys, /metrics, /v1/cluster");
    return await answerCompat(services, context, { table, notFound });
  } catch (thrown) {
    const { status, body } = s2ErrorOf(thrown);
    return respond(context, { status, type: mediaTypes.json }, JSON.stringify(body));
  }
}

async function callOf(http: RouteContext, pattern: RegExp): Promise<Call> {
  const { services, context, route } = http;
  const s2 = await services.options.s2?.();
  if (s2 === undefined) throw s2Error("not_implemented", "This door stands without a node");
  const rate = rates[route.action];
  if (rate !== undefined) granted(await throttle(http, rate));
  try {
    const name = decodeURIComponent(pattern.exec(context.path)?.[1] ?? "");
    return { http, s2, name, query: new URLSearchParams(context.search) };
  } catch {
    throw s2Error("bad_path", "The name in the path is not percent-encoded UTF-8");
  }
}
