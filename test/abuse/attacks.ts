// What strangers do to a node, each of which once worked: took its memory, its descriptors or its thread.
//
// Each goes on until its time is over, at a pace that leaves the machine to the node: what is measured is what the node
// makes of it, not who has more of the processor.

import { constants, gzipSync, zstdCompressSync } from "node:zlib";
import { Callers } from "./callers.ts";
import { dearBodies, dearReads, type Dear } from "./dearest-requests.ts";
import { crowdedKafkaRequests } from "./kafka-port.ts";
import { crowdedRequests, dearOfOtherApis, preparations } from "./other-routes.ts";

/** Its topics: `small`, `huge` that takes records of 16 MiB, `large` with 16 MB of records, `wide` with 1,000 partitions. */
export interface Target {
  readonly url: string;
  readonly port: number;
  readonly peerPort: number;
  readonly kafkaPort: number;
  /** A crowd calls from so many; five unless given. */
  readonly addresses?: number;
}

/** Makes the topics, and what other-routes.ts needs. `key`: the header that lets it. */
export async function prepare(url: string, key: Record<string, string> = {}): Promise<void> {
  const post = async (path: string, type: string, body: string): Promise<void> => {
    const answer = await fetch(url + path, {
      method: "POST",
      headers: { "content-type": type, ...key },
      body,
    });
    if (answer.status >= 300) throw new Error(`${path}: ${await answer.text()}`);
  };
  await post("/v1/topics", "application/json", '{"name":"wide","partitions":1000}');
  const takesMore = '{"name":"huge","configs":{"max.message.bytes":"16777216"}}';
  await post("/v1/topics", "application/json", takesMore);
  for (const topic of ["small", "honest"])
    await post(`/v1/topics/${topic}/records`, "text/plain", "x");
  const megabyte = "x".repeat(1_000_000);
  for (let i = 0; i < 16; i += 1) await post("/v1/topics/large/records", "text/plain", megabyte);
  for (const { path, method = "POST", headers = {}, body } of preparations) {
    const asked = { method, body: (body?.() ?? null) as BodyInit | null };
    const answer = await fetch(url + path, { ...asked, headers: { ...headers, ...key } });
    if (answer.status >= 300) throw new Error(`${path}: ${await answer.text()}`);
  }
}

export interface Attack {
  readonly name: string;
  /** One round; its callers are closed behind it. */
  round(target: Target, callers: Callers, isOver: () => boolean): Promise<void>;
}

const head = (line: string, headers: string): string =>
  `${line} HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n`;
const json = "Content-Type: application/json\r\n";
const lines = "Content-Type: application/x-ndjson\r\n";
const write = "POST /v1/topics/small/records";
const smallTail = () => head("GET /v1/topics/small/tail", "");

let callersSoFar = 0;

/** Never that of the honest clients. */
function nextAddress({ addresses = 5 }: Target): string {
  const at = callersSoFar++ % addresses;
  return `127.0.${Math.floor(at / 250)}.${2 + (at % 250)}`;
}

const pause = (ms: number): Promise<void> => Bun.sleep(ms);

/** A node that takes a flood slowly must not be spared the other attacks by that. */
const callingMsMax = 8_000;

/** So many callers that each send the same and then stand still for a while. */
function standing(
  name: string,
  { count, holdMs = 3_000, reads = true }: { count: number; holdMs?: number; reads?: boolean },
  sent: (caller: number) => string | Uint8Array,
): Attack {
  return {
    name,
    async round(target, callers, isOver) {
      const same = sent.length === 0 ? sent(0) : null;
      const lateAt = performance.now() + callingMsMax;
      const late = pause(callingMsMax);
      for (let i = 0; i < count && !isOver() && performance.now() < lateAt; i += 1) {
        const place = { port: target.port, from: nextAddress(target) };
        await Promise.race([callers.call(place, same ?? sent(i), { reads }), late]);
        if (i % 20 === 19) await pause(5);
      }
      for (let ms = 0; ms < holdMs && !isOver(); ms += 100) await pause(100);
    },
  };
}

const nearly = 15_900_000;
const unfinished = (headers: string, body: string | Uint8Array): Uint8Array =>
  Buffer.concat([
    Buffer.from(head(write, `${headers}Content-Length: 16000000\r\n`)),
    Buffer.from(body as string),
  ]);

/** Decodes to 100 MB of which the decoder remembers 8. */
function deepWindow(): Uint8Array {
  const { ZSTD_c_windowLog, ZSTD_c_compressionLevel } = constants;
  const params = { [ZSTD_c_windowLog]: 23, [ZSTD_c_compressionLevel]: 1 };
  return zstdCompressSync(Buffer.alloc(30_000_000, '{"value":"v"}\n'), { params }).subarray(0, -9);
}

export const memoryAttacks: readonly Attack[] = [
  standing("bodies that stop before their end", { count: 60 }, () =>
    unfinished(json, `{"records":[{"value":"${"x".repeat(nearly)}`),
  ),
  standing("a line that does not end", { count: 60 }, () =>
    unfinished(lines, `{"value":"${"x".repeat(nearly)}`),
  ),
  standing("compressed lines that do not end", { count: 300 }, () =>
    unfinished(
      `${lines}Content-Encoding: gzip\r\n`,
      gzipSync(`{"value":"${"x".repeat(5_000_000)}`).subarray(0, -9),
    ),
  ),
  standing("decoders with a long memory", { count: 100 }, () =>
    unfinished(`${lines}Content-Encoding: zstd\r\n`, deepWindow()),
  ),
  standing("short lines from a crowd", { count: 500, reads: false }, () =>
    unfinished(lines, '{"value":"v"}\n'.repeat(70_000)),
  ),
  standing("long lines, then silence", { count: 500 }, () =>
    unfinished(lines, `{"value":"${"x".repeat(900_000)}"}\n{`),
  ),
  standing("heads that stop before their end", { count: 2_000 }, () =>
    head("GET /livez", `X: ${"x".repeat(60_000)}\r\n`).slice(0, -2),
  ),
  standing("bodies that nobody wants", { count: 1_000 }, () =>
    Buffer.from(
      head("GET /v1/topics/small/records?from=latest&waitMs=30000", "Content-Length: 500000\r\n") +
        "x".repeat(250_000),
    ),
  ),
  standing("tails with long heads", { count: 2_000 }, () =>
    head("GET /v1/topics/small/tail", `X: ${"x".repeat(60_000)}\r\n`),
  ),
  standing("idle connections with long heads", { count: 2_000 }, () =>
    head("GET /livez", `X: ${"x".repeat(60_000)}\r\n`),
  ),
  standing("answers that nobody reads", { count: 200, reads: false }, () =>
    head(`GET /v1/topics/large/records?maxBytes=16777216`, ""),
  ),
  standing("compressed answers that nobody reads", { count: 200, reads: false }, () =>
    head(`GET /v1/topics/large/records?maxBytes=16777216`, "Accept-Encoding: gzip\r\n"),
  ),
  {
    name: "compressed answers that are left early",
    async round(target, callers, isOver) {
      const asked = head(
        `GET /v1/topics/large/records?maxBytes=16777216`,
        "Accept-Encoding: gzip\r\n",
      );
      for (let i = 0; i < 100 && !isOver(); i += 1) {
        const socket = await callers.call({ port: target.port }, asked);
        await pause(10);
        socket.destroy();
      }
    },
  },
  standing("requests sent ahead whose answers nobody reads", { count: 10, reads: false }, () =>
    head("GET /v1/openapi.json", "").repeat(10_000),
  ),
  standing(
    "chunks of one byte",
    { count: 2 },
    () => head(write, `${json}Transfer-Encoding: chunked\r\n`) + "1\r\n \r\n".repeat(500_000),
  ),
  standing("idle tails", { count: 3_000 }, smallTail),
];

export const crowdAttacks: readonly Attack[] = [
  standing("silent connections", { count: 5_000 }, () => ""),
  {
    name: "half-open lanes of strangers",
    async round({ peerPort }, callers, isOver) {
      const lane = head("POST /peer/v1/lanes/control", "Transfer-Encoding: chunked\r\n");
      for (let i = 0; i < 1_000 && !isOver(); i += 1) {
        await callers.call(
          { port: peerPort },
          i % 2 === 0 ? lane : "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
        );
        await pause(2);
      }
    },
  },
];

/** Asks for two seconds at the most; whatever the answer is. */
export async function ask(
  url: string,
  { path, method = "GET", headers = {} }: Dear,
  body: string | Uint8Array | undefined,
): Promise<void> {
  const asked = { method, headers, body: (body ?? null) as BodyInit | null };
  await fetch(url + path, { ...asked, signal: AbortSignal.timeout(2_000) })
    .then((answer) => answer.arrayBuffer())
    .catch(() => undefined);
}

const dear = (name: string, requests: readonly Dear[]): Attack => ({
  name,
  async round({ url }, _, isOver) {
    for (const one of requests) {
      if (isOver()) return;
      await ask(url, one, one.body?.());
      await pause(200);
    }
  },
});

export const dearAttacks: readonly Attack[] = [
  dear("the dearest bodies", dearBodies),
  dear("the dearest reads", dearReads),
  dear("the dearest of other programs' APIs", dearOfOtherApis),
];

function bytesOf({ method = "GET", path, headers = {}, body }: Dear): Uint8Array {
  const sent = Buffer.from((body?.() ?? "") as string);
  const fields = Object.entries({ ...headers, "content-length": sent.length });
  const text = fields.map(([name, value]) => `${name}: ${value}\r\n`).join("");
  return Buffer.concat([Buffer.from(head(`${method} ${path}`, text)), sent]);
}

/** `{caller}` in a path stands for the number of each. */
export const otherRouteAttacks: readonly Attack[] = crowdedRequests.map(
  ({ count, reads, ...one }) =>
    standing(
      one.name,
      { count, reads },
      one.path.includes("{caller}")
        ? (caller) => bytesOf({ ...one, path: one.path.replace("{caller}", String(caller)) })
        : () => bytesOf(one),
    ),
);

const kafkaAttacks = crowdedKafkaRequests.map(({ name, count, sent }): Attack => ({
  name,
  round: (target, ...rest) =>
    standing(name, { count }, sent).round({ ...target, port: target.kafkaPort }, ...rest),
}));

/** Their sockets fill up, and all drain in the moment when they are closed. */
const fedTails: Attack = {
  name: "tails that get large records, and leave at once",
  async round(target, ...rest) {
    await standing("", { count: 3_000, holdMs: 1_000 }, smallTail).round(target, ...rest);
    const large = dearBodies.find(({ name }) => name === "lines of numbers")!;
    await ask(target.url, large, large.body!());
    await pause(300);
  },
};

export const attacks: readonly Attack[] = [
  ...memoryAttacks,
  ...crowdAttacks,
  ...dearAttacks,
  ...otherRouteAttacks,
  ...kafkaAttacks,
  fedTails,
];
