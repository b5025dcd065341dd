import { afterAll, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Webhook } from "standardwebhooks";
import { bundle } from "../../edge/client/pack.ts";
import { handler } from "../../edge/client/push.ts";
import { startBroker } from "../../src/testing/index.ts";
import { startWorker, workerdThere } from "../edge/client/workerd.ts";
import { until } from "../world/real-time.ts";
import { allowLoopback, ask } from "./receiver.ts";

setDefaultTimeout(60_000);
const root = join(import.meta.dirname, "../..");
const secret = `whsec_${btoa("s".repeat(32))}`;
const dir = mkdtempSync(join(tmpdir(), "rivulet-handler-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

/** As the standardwebhooks library signs it. */
function signed(
  delivery: object | string,
  { by = secret, at = new Date(), tail = "" } = {},
): Request {
  const body = typeof delivery === "string" ? delivery : JSON.stringify(delivery);
  const headers = {
    "webhook-id": "msg_1",
    "webhook-timestamp": String(Math.floor(at.getTime() / 1_000)),
    "webhook-signature": `v1a,other ${new Webhook(by).sign("msg_1", at, body)}`,
  };
  return new Request("http://function/", { method: "POST", headers, body: body + tail });
}

const place = (partition: number, offset: number) => ({ topic: "t", partition, offset });
const records = [place(0, 0), place(0, 1), place(0, 2), place(1, 0)].map((one) => {
  return { ...one, headers: [], valueJson: { bad: one.offset === 1 } };
});

test.each([
  ["another secret", { by: `whsec_${btoa("x".repeat(32))}` }],
  ["a changed body", { tail: " " }],
  ["an old time", { at: new Date(Date.now() - 400_000) }],
  ["a time to come", { at: new Date(Date.now() + 900_000) }],
])("handler() refuses %s", async (_, how) => {
  let calls = 0;
  const answer = await handler(secret, () => (calls += 1))(signed({ records }, how));
  expect([answer.status, calls]).toEqual([401, 0]);
});

test.each([
  ["none", [place(0, 0), place(0, 2), place(1, 0)]],
  ["partition", [place(0, 0), place(1, 0)]],
])("ordered %s, handler() acknowledges what did not throw", async (ordered, ack) => {
  const receive = handler(
    [`whsec_${btoa("x".repeat(32))}`, secret],
    (record) => {
      if (record.json<{ bad: boolean }>().bad) throw new Error("bad");
    },
    { onError: () => undefined },
  );
  const answer = await receive(signed({ ordered, records }));
  expect([answer.status, await answer.json()]).toEqual([207, { error: "Error: bad", ack }]);
});

test("a thrown value that has no text costs no acknowledgement", async () => {
  const thrown: unknown = Object.create(null);
  const receive = handler(secret, ({ offset }) => offset === 1 && Promise.reject(thrown), {
    onError: () => undefined,
  });
  expect((await receive(signed({ ordered: "none", records }))).status).toBe(207);
});

test.each([
  ["throws", (): unknown => JSON.parse("down")],
  ["rejects", () => Promise.reject(new Error("down"))],
])("an onError that %s costs no acknowledgement, and is logged", async (_, onError) => {
  using logged = spyOn(console, "error").mockImplementation(() => undefined);
  const receive = handler(secret, ({ offset }) => offset === 1 && JSON.parse("bad"), { onError });
  const answer = await receive(signed({ ordered: "none", records }));
  expect(await answer.json()).toMatchObject({ ack: [place(0, 0), place(0, 2), place(1, 0)] });
  await until(() => logged.mock.calls.length === 1, "the log line");
});

test.each([
  '{"id":9007199254740993, "valueJson":[{"keyJson":"}\\\\"},1.0]}',
  '"a,\\"valueJson\\":"',
  "null",
  "1e400",
])("handler() gives the JSON %s as it was written", async (json) => {
  const seen: unknown[] = [];
  const record = `{"topic":"valueJson","keyJson":${json},"valueJson":${json},"headers":[["keyJson",""]]}`;
  const receive = handler(secret, (one) => seen.push(one.key, one.text()));
  await receive(signed(`{"ordered":"none","records":[${record},${record}]}`));
  expect(seen).toEqual([json, json, json, json]);
});

const billing = `import { handler } from "./push.js";
const bill = (record) => { if (record.text() === "bad") throw new Error("no such customer"); };
const quiet = { onError() {} };`;

/** Prints its port. Vercel's functions are Node's, with the web's Request. */
const programs = {
  deno: `${billing}
Deno.serve({ port: 0, hostname: "127.0.0.1", onListen: ({ port }) => console.log("" + port) }, handler("${secret}", bill, quiet));`,
  node: `${billing}
import { createServer } from "node:http";
const POST = handler("${secret}", bill, quiet);
const server = createServer(async (body, out) => {
  const answer = await POST(new Request("http://f/", { method: body.method, headers: body.headers, body, duplex: "half" }));
  out.writeHead(answer.status).end(await answer.text());
}).listen(0, "127.0.0.1", () => console.log("" + server.address().port));`,
};

async function startFunction(runtime: "workerd" | "deno" | "node") {
  const push = await bundle("readable", "push");
  if (runtime === "workerd") {
    const worker = `${billing}\nexport default { fetch: handler((env) => env.SECRET, bill, quiet) };`;
    const running = await startWorker(
      dir,
      { "worker.js": worker, "push.js": push },
      { SECRET: secret },
    );
    return { url: running.url, [Symbol.asyncDispose]: () => running.stop() };
  }
  writeFileSync(join(dir, "package.json"), '{"type": "module"}');
  writeFileSync(join(dir, "push.js"), push);
  writeFileSync(join(dir, "main.js"), programs[runtime]);
  const command =
    runtime === "node" ? ["node"] : [join(root, "node_modules/deno/deno"), "run", "--allow-net"];
  const child = Bun.spawn([...command, "main.js"], { cwd: dir, stdout: "pipe" });
  const { value } = await child.stdout.getReader().read();
  const url = `http://127.0.0.1:${Number(new TextDecoder().decode(value))}`;
  return { url, [Symbol.asyncDispose]: () => child[Symbol.asyncDispose]() };
}

const there = { workerd: workerdThere, deno: true, node: Bun.which("node") !== null };

for (const runtime of ["workerd", "deno", "node"] as const)
  test.skipIf(!there[runtime])(`a function in ${runtime} takes a node's deliveries`, async () => {
    await using broker = await startBroker(allowLoopback);
    await using target = await startFunction(runtime);
    await broker.send(
      "orders",
      ["good", "bad", "gut ✓"].map((value) => ({ value })),
    );
    const body = {
      group: "g",
      topics: ["orders"],
      url: target.url,
      secret,
      deadLetterTopic: "dead",
    };
    await ask(broker, "PUT /v1/subscriptions/s", { ...body, retry: { attempts: 2, maxMs: 1 } });
    await until(
      async () => (await ask(broker, "GET /v1/subscriptions/s")).status.lag === 0,
      "no lag",
    );
    const dead = await broker.waitFor("dead", 1);
    expect(dead.map((record) => record.value)).toEqual(["bad"]);
    expect(JSON.stringify(dead[0].headers)).toContain("no such customer");
  });
