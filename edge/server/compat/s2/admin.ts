// S2's operations on basins and streams themselves.

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import type { Action } from "../../../../src/authorize.ts";
import type { Basin, Stream } from "../../../../src/s2/catalog.ts";
import { topicOf, topicPrefixOf } from "../../../../src/s2/names.ts";
import { unknownStream, type Provision, type Provisioned } from "../../../../src/s2/streams.ts";
import type { HttpAnswer } from "../../../http/message.ts";
import { respond } from "../../response-headers.ts";
import { basinOf, demand, jsonOf, numberOf, payForMutation, streamFor, type Call } from "./call.ts";
import { basinConfigShape, ensureBasinShape, newBasinShape } from "./shapes.ts";
import { newStreamShape, streamConfigShape, supported } from "./shapes.ts";

const pageMax = 1_000;

interface BasinBody {
  readonly basin: string;
  readonly config?: object | null;
  readonly location?: string | null;
}

export async function listBasins(call: Call): Promise<HttpAnswer> {
  const { basins } = await call.s2.catalog.table();
  const { rows, has_more } = pageOf(call, basins.values(), ({ name }) => topicPrefixOf(name));
  return call.http.json(200, { basins: rows.map(basinInfo), has_more });
}

export async function createBasin(call: Call): Promise<HttpAnswer> {
  const { basin: name, config, location = null } = (await jsonOf(call, newBasinShape)) as BasinBody;
  demand(call, "create", topicPrefixOf(name));
  const { row } = await call.s2.basins.provision({ name, location }, creating(call, config));
  return call.http.json(201, basinInfo(row));
}

export async function ensureBasin(call: Call): Promise<HttpAnswer> {
  const { config, location = null } = (await jsonOf(call, ensureBasinShape)) as BasinBody;
  const name = basinFor(call, "create");
  basinFor(call, "alter_configs");
  const done = await call.s2.basins.provision({ name, location }, ensuring(config));
  return ensured(call, done, basinInfo(done.row));
}

export async function getBasinConfig(call: Call): Promise<HttpAnswer> {
  const name = basinFor(call, "describe_configs");
  return call.http.json(200, (await call.s2.catalog.table()).basin(name).config);
}

export async function reconfigureBasin(call: Call): Promise<HttpAnswer> {
  const patch = supported(await jsonOf(call, basinConfigShape));
  return call.http.json(
    200,
    await call.s2.basins.reconfigure(basinFor(call, "alter_configs"), patch),
  );
}

export async function deleteBasin(call: Call): Promise<HttpAnswer> {
  const name = basinFor(call, "delete");
  await payForMutation(call);
  await call.s2.basins.delete(name, (stream) => demand(call, "delete", topicOf(name, stream)));
  return accepted(call);
}

export async function listStreams(call: Call): Promise<HttpAnswer> {
  const basin = basinOf(call);
  const prefix = topicPrefixOf(basin);
  const table = await call.s2.catalog.table();
  // Whether there is such a basin is told only to who may know.
  if (call.http.shows(prefix)) table.basin(basin);
  const all = table.streams.get(basin)?.values() ?? [];
  const existing = await call.s2.streams.existing([...all]);
  const { rows, has_more } = pageOf(call, existing, ({ name }) => topicOf(basin, name));
  return call.http.json(200, { streams: rows.map(streamInfo), has_more });
}

export async function createStream(call: Call): Promise<HttpAnswer> {
  const body = (await jsonOf(call, newStreamShape)) as { stream: string; config?: object | null };
  const name = streamFor(call, "create", body.stream);
  await payForMutation(call);
  const { row } = await call.s2.streams.provision(name, creating(call, body.config));
  return call.http.json(201, streamInfo(row));
}

export async function ensureStream(call: Call): Promise<HttpAnswer> {
  const config = await jsonOf(call, streamConfigShape);
  const name = streamFor(call, "create");
  streamFor(call, "alter_configs");
  if ((await call.s2.streams.recent(name)) === null) await payForMutation(call);
  const done = await call.s2.streams.provision(name, ensuring(config));
  return ensured(call, done, streamInfo(done.row));
}

export async function getStreamConfig(call: Call): Promise<HttpAnswer> {
  return call.http.json(200, (await currentStream(call, "describe_configs")).config);
}

export async function reconfigureStream(call: Call): Promise<HttpAnswer> {
  const patch = supported(await jsonOf(call, streamConfigShape));
  const stream = await currentStream(call, "alter_configs");
  return call.http.json(200, await call.s2.streams.reconfigure(stream, patch));
}

export async function deleteStream(call: Call): Promise<HttpAnswer> {
  const stream = await currentStream(call, "delete");
  await payForMutation(call);
  await call.s2.streams.delete(stream);
  return accepted(call);
}

function basinFor(call: Call, action: Action): string {
  demand(call, action, topicPrefixOf(call.name));
  return call.name;
}

async function currentStream(call: Call, action: Action): Promise<Stream> {
  const name = streamFor(call, action);
  const stream = await call.s2.streams.current(name);
  if (stream === null) throw unknownStream(name);
  return stream;
}

function creating({ http }: Call, given: object | null | undefined): Provision {
  const token = http.context.headers["s2-request-token"];
  const config = supported(given ?? {});
  const requestHash = token ? hash("sha256", JSON.stringify([token, config]), "base64url") : null;
  return { mode: "create", config, requestHash };
}

const ensuring = (config: object | null | undefined): Provision => ({
  mode: "ensure",
  config: supported(config ?? {}),
  requestHash: null,
});

/** Of what the caller may describe, in the order of the names' bytes. */
function pageOf<Row extends { readonly name: string }>(
  call: Call,
  all: Iterable<Row>,
  topicOfRow: (row: Row) => string,
) {
  const prefix = call.query.get("prefix") ?? "";
  const after = Buffer.from(call.query.get("start_after") ?? "");
  const limit = Math.min(numberOf(call, "limit") || pageMax, pageMax);
  const rows = Array.from(all)
    .filter(({ name }) => name.startsWith(prefix))
    .map((row) => ({ row, bytes: Buffer.from(row.name) }))
    .filter(({ row, bytes }) => bytes.compare(after) > 0 && call.http.shows(topicOfRow(row)))
    .sort((a, b) => a.bytes.compare(b.bytes));
  return { rows: rows.slice(0, limit).map(({ row }) => row), has_more: rows.length > limit };
}

function ensured({ http }: Call, { result }: Provisioned<unknown>, info: object): HttpAnswer {
  http.setHeader("s2-provision-result", result);
  return http.json(result === "created" ? 201 : 200, info);
}

const accepted = ({ http }: Call) => respond(http.context, { status: 202, type: null }, null);

const basinInfo = ({ name, location, createdAt, deletedAt }: Basin) => ({
  name,
  location,
  created_at: new Date(createdAt),
  deleted_at: deletedAt && new Date(deletedAt),
  state: deletedAt === null ? "active" : "deleting",
});

const streamInfo = ({ name, createdAt }: Stream) => ({
  name,
  created_at: new Date(createdAt),
  deleted_at: null,
  cipher: null,
});
