import { expect, spyOn, test } from "bun:test";
import { runLine } from "./memory-terminal.ts";

test("consume says once why a node refuses it for now", async () => {
  let asked = 0;
  using door = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch() {
      if (++asked > 2)
        return new Response(
          `${JSON.stringify({ done: true, records: [], cursor: "c", partitions: [] })}\n`,
        );
      const detail = `Region ap has been cut off for ${asked} s`;
      return Response.json(
        { status: 503, code: "region_cut_off", detail, retryable: true, sideEffects: "none" },
        { status: 503, headers: { "content-type": "application/problem+json" } },
      );
    },
  });
  expect(await runLine(`consume t --until-end --url ${door.url.origin}`)).toMatchObject({
    code: 0,
    err: "Region ap has been cut off for 1 s (region_cut_off); trying again",
  });
}, 30_000);

test("consume --consistency is sent with each read, and an old answer is told", async () => {
  const levels: (string | null)[] = [];
  using door = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch(request) {
      levels.push(request.headers.get("rivulet-consistency"));
      const partitions = [{ partition: 0, nextOffset: 0, highWatermark: 0, logStartOffset: 0 }];
      const headers = { "rivulet-age-ms": "11500" };
      return Response.json({ records: [], cursor: "c", partitions }, { headers });
    },
  });
  const line = `consume t --consistency local --url ${door.url.origin}`;
  expect(await runLine(`${line} --until-end`)).toMatchObject({
    code: 0,
    err: "Records of the last 12 s may be missing",
  });
  expect(levels).toEqual(["local"]);
  expect((await runLine(line)).err).toContain("--until-end");
}, 30_000);

test("consume --until-end reads to where `latest` stood, though that page tells a lagging replica's end", async () => {
  using door = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch(request) {
      const query = new URL(request.url).searchParams;
      const isLatest = query.get("from") === "latest";
      const offset = isLatest ? 3 : Number(query.get("cursor") ?? 0);
      const record = { partition: 0, offset, timestamp: 0, key: null, value: `v${offset}` };
      const nextOffset = isLatest ? 3 : offset + 1;
      const partitions = [{ partition: 0, nextOffset, highWatermark: 2, logStartOffset: 0 }];
      const records = isLatest ? [] : [{ ...record, headers: [] }];
      return Response.json({ records, cursor: String(nextOffset), partitions });
    },
  });
  expect((await runLine(`consume t --until-end --url ${door.url.origin}`)).out).toContain("v2");
}, 30_000);

test("consume --group says why the first signal has not ended it", async () => {
  const said = Promise.withResolvers<void>();
  let polls = 0;
  using door = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    async fetch({ url }) {
      if (url.endsWith("/poll") && ++polls === 2) process.emit("SIGTERM");
      if (url.endsWith("/leave")) await said.promise;
      return Response.json({ items: [], next: null, token: "t", heartbeatMs: 3_000 });
    },
  });
  const line = `consume t --group g --url ${door.url.origin}`;
  expect(await runLine(line, { onSay: () => said.resolve() })).toMatchObject({
    code: 143,
    err: expect.stringContaining("A second Ctrl-C"),
  });
}, 10_000);

test("consume names a certificate that is refused after the first contact", async () => {
  const answers = [
    Response.json({ items: [], next: null }),
    new Error("connection refused"),
    new Error("self signed certificate"),
    Response.json({ status: 403, code: "forbidden", detail: "No" }, { status: 403 }),
  ];
  using sent = spyOn(globalThis, "fetch");
  sent.mockImplementation(((url: string) => {
    const answer = url.endsWith("/readyz") ? new Error("no") : answers.shift();
    return answer instanceof Response ? Promise.resolve(answer) : Promise.reject(answer);
  }) as typeof fetch);
  const { err } = await runLine("consume t --group g --url https://n1.example");
  expect(err).toMatch(/broke off.*\n.*self signed certificate.*trying again/);
}, 30_000);
