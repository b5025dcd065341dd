// bun test/bench/converters.ts
//
// Change events of five columns through each converter: records per CPU second, on one thread, with a registry that is not asked twice.

import { converterOf } from "../../src/connect/converters/converter.ts";
import { decimalSchema, optional, structSchema, type Schema } from "../../src/connect/data.ts";

const count = 100_000;
const [text, long]: Schema[] = [{ type: "string" }, { type: "int64" }];
const fields = { id: long, name: text, email: text, total: decimalSchema(2, 10), at: long };
const row = optional(structSchema("shop.Value", Object.entries(fields)));
const origin = {
  version: "3.7.1",
  connector: "postgresql",
  name: "shop",
  snapshot: "false",
  db: "shop",
  table: "orders",
};
const times = {
  ts_ms: 1_767_225_600_123,
  ts_us: 1_767_225_600_123_456,
  ts_ns: 1_767_225_600_123_456_789n,
};
const all = (members: object, of: Schema) =>
  Object.keys(members).map((name): [string, Schema] => [name, of]);
const source = structSchema("shop.Source", [
  ...all(origin, text),
  ...all(times, long),
  ["lsn", long],
]);
const schema = structSchema("shop.Envelope", [
  ...Object.entries({ before: row, after: row, source, op: text }),
  ...all(times, long),
]);
const events = Array.from({ length: count }, (_, id) => ({
  before: null,
  after: {
    id,
    name: `customer ${id}`,
    email: `c${id}@example.com`,
    total: `${id}.50`,
    at: times.ts_us,
  },
  source: { ...origin, ...times, lsn: 24_000_000 + id },
  op: "c",
  ...times,
}));

function rateOf(work: () => void): string {
  const before = process.cpuUsage();
  work();
  const { user, system } = process.cpuUsage(before);
  return Math.round((count * 1e6) / (user + system)).toLocaleString("en");
}

for (const name of ["", "json", "avro", "protobuf", "jsonschema"]) {
  let stored: unknown;
  const registry = async (_path: string, init?: RequestInit) =>
    Response.json((stored ??= { id: 1, ...(JSON.parse(init!.body as string) as object) }));
  const converter = await converterOf("value", { "value.converter": name }, { registry });
  const wire = (await converter.encode("t", schema, events[0]))!;
  await converter.decode("t", wire);
  // As bytes, since a text that was only put together is not yet one piece.
  const written = rateOf(() =>
    events.forEach((one) => void Buffer.from(converter.encode("t", schema, one) as string)),
  );
  const read = rateOf(() => events.forEach(() => void converter.decode("t", wire)));
  console.log(
    `${name || "plain JSON"}, ${wire.length} bytes: ${written} written, ${read} read per CPU second`,
  );
}
