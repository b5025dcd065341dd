// rivulet queue: lease, ack, nack, extend; and rivulet groups configs.

import { Buffer } from "node:buffer";
import { decoding } from "../../edge/client/reading.ts";
import { plural } from "../plural.ts";
import { portions } from "../portions.ts";
import { isObject, jsonOrNull } from "../parsed-json.ts";
import { Client, segment } from "./client.ts";
import type { Invocation, Run } from "./commands.ts";
import { Failure } from "./failure.ts";
import { tableLines } from "./format.ts";
import { lineGroups } from "./lines.ts";
import { configChanges } from "./topics.ts";

type Leased = { readonly records: readonly object[] };

interface Settled {
  readonly failed: readonly { readonly lease: string; readonly detail: string }[];
}

const leasesMax = 2_000;
/** Together longer than a failover. */
const leaseAgainAfterMs = [250, 1_000, 2_000, 4_000];

export const lease: Run = async (call) => {
  const { options, positionals, terminal } = call;
  const { records } = await askForLeases(call, {
    topics: positionals[1].split(","),
    maxRecords: options.leaseRecords ?? undefined,
    leaseMs: options.leaseFor ?? undefined,
    waitMs: options.leaseWait ?? undefined,
    from: options.leaseFrom ?? undefined,
    keyOrder: options.keyOrder,
    ...decoding({ schema: options.decode }),
  });
  for (const record of records) await terminal.out(`${JSON.stringify(record)}\n`);
  if (records.length === 0) terminal.say("No record is available");
  return 0;
};

export const ack: Run = (call) => settle(call, "ack", {});

export const nack: Run = (call) => {
  const { nackDelay, reject, reason } = call.options;
  return settle(call, "nack", {
    delayMs: nackDelay ?? undefined,
    reject,
    reason: reason ?? undefined,
  });
};

export const extend: Run = (call) =>
  settle(call, "extend", { leaseMs: call.options.leaseFor ?? undefined });

export const groupConfigs: Run = async (call) => {
  const { options, terminal } = call;
  const body = configChanges(options);
  const change = Object.keys(body).length === 0 ? {} : ({ method: "PATCH", body } as const);
  const { json } = await new Client(options).ask(pathOf(call, "configs"), change);
  const { items } = json as { items: readonly Record<"name" | "value" | "source", string>[] };
  const rows = items.map(({ name, value, source }) => [name, value || "-", source]);
  await terminal.out(`${options.json ? JSON.stringify(json) : tableLines(rows).join("\n")}\n`);
  return 0;
};

async function settle(call: Invocation, verb: string, how: object): Promise<number> {
  const { options, terminal } = call;
  let count = 0;
  const failed: Settled["failed"][number][] = [];
  for await (const some of leasesIn(call)) {
    count += some.length;
    const body = { leases: some, ...how };
    const { json } = await new Client(options).ask(pathOf(call, verb), { method: "POST", body });
    for (const one of (json as Settled).failed) {
      failed.push(one);
      if (!options.json) terminal.say(`${one.lease}: ${one.detail}`);
    }
  }
  const settled = count - failed.length;
  if (options.json) await terminal.out(`${JSON.stringify({ settled, failed })}\n`);
  else terminal.say(`Done for ${plural(settled, "lease")}`);
  return failed.length === 0 ? 0 : 1;
}

/** Those of one request, as they come: by the end of a slow pipe the first leases would be over. */
async function* leasesIn({ terminal }: Invocation): AsyncGenerator<readonly string[]> {
  if (terminal.typed) terminal.say("A lease a line; Ctrl-D ends");
  for await (const group of lineGroups(terminal.input(), Infinity)) {
    const lines = group.map((line) => Buffer.from(line).toString().trim());
    yield* portions(lines.filter((line) => line !== "").map(leaseIn), leasesMax);
  }
}

function leaseIn(line: string): string {
  if (!line.startsWith("{")) return line;
  const record = jsonOrNull(line);
  if (isObject(record) && typeof record.lease === "string") return record.lease;
  throw new Failure(`This line names no lease: ${line.slice(0, 80)}`);
}

/** Only this is sent again: to settle twice could report as lost what the first try has done. */
async function askForLeases(call: Invocation, body: object): Promise<Leased> {
  const [client, path] = [new Client(call.options), pathOf(call, "lease")];
  for (const ms of leaseAgainAfterMs) {
    const { status, json } = await client.ask(path, { method: "POST", body, accept: [503] });
    if (status !== 503) return json as Leased;
    await call.terminal.pause(ms);
  }
  return (await client.ask(path, { method: "POST", body })).json as Leased;
}

function pathOf({ positionals }: Invocation, verb: string): string {
  return `/v1/groups/${segment(positionals[0])}/${verb}`;
}
