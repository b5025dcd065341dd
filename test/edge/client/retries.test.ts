import { describe, expect, test } from "bun:test";
import { connect, RivuletError } from "../../../edge/client/client.ts";
import { retryDelay } from "../../../edge/client/retry.ts";
import {
  json,
  overloaded,
  problem,
  receipts,
  scripted,
  type Asked,
  type Step,
} from "./scripted-node.ts";

const record = { value: "x" };
const topic = { name: "t", partitions: 1 };

async function failureOf(promise: Promise<unknown>): Promise<RivuletError> {
  const thrown = await promise.then(
    () => null,
    (error: unknown) => error,
  );
  expect(thrown).toBeInstanceOf(RivuletError);
  return thrown as RivuletError;
}

describe("what is sent again", () => {
  const rows: readonly {
    readonly name: string;
    readonly first: Step;
    readonly write: boolean;
    readonly create: boolean;
  }[] = [
    { name: "a lost connection", first: "broken", write: true, create: false },
    { name: "silence", first: "silent", write: true, create: false },
    { name: "refused, passing", first: problem(overloaded), write: true, create: true },
    {
      name: "failed, passing, effects unknown",
      first: problem({ ...overloaded, sideEffects: "unknown" }),
      write: true,
      create: false,
    },
    {
      name: "refused for good",
      first: problem({ ...overloaded, retryable: false, status: 400 }),
      write: false,
      create: false,
    },
    {
      name: "a proxy's 502",
      first: new Response("Bad gateway", { status: 502 }),
      write: true,
      create: false,
    },
    {
      name: "Cloudflare's 521",
      first: new Response("", { status: 521 }),
      write: true,
      create: false,
    },
    { name: "a proxy's 429", first: new Response("", { status: 429 }), write: true, create: true },
    { name: "a 200 that is no JSON", first: new Response("<html>"), write: false, create: false },
  ];
  for (const { name, first, write, create } of rows) {
    const copy = (): Step => (first instanceof Response ? first.clone() : first);
    test(`${name}: a write ${write ? "is" : "is not"}, a creation ${create ? "is" : "is not"}`, async () => {
      const writing = scripted([copy(), receipts(0)]);
      const written = await writing.client.send("t", record).catch(() => null);
      expect(written !== null).toBe(write);
      const creating = scripted([copy(), json(201, topic)]);
      const created = await creating.client.admin.createTopic("t").catch(() => null);
      expect(created !== null).toBe(create);
    });
  }

  test("every attempt sends the same bytes under the same key", async () => {
    const node = scripted(["broken", problem(overloaded), receipts(7)]);
    expect((await node.client.send("t", record)).offset).toBe(7);
    expect(new Set(node.asked.map(({ body }) => body)).size).toBe(1);
    expect(new Set(node.asked.map(({ headers }) => headers["idempotency-key"])).size).toBe(1);
    expect(node.asked).toHaveLength(3);
  });

  test("a write that succeeded in part is completed under the same key", async () => {
    const error = { ...overloaded, title: "", detail: "" };
    const part = json(207, { receipts: [{ partition: 0, offset: 1, timestamp: 1 }, { error }] });
    const node = scripted([part, receipts(1)]);
    expect(await node.client.send("t", [record, record])).toHaveLength(2);
  });

  test("a part that is refused for good is told place by place", async () => {
    const error = {
      ...overloaded,
      retryable: false,
      code: "message_too_large",
      title: "",
      detail: "",
    };
    const part = json(207, { receipts: [{ partition: 0, offset: 1, timestamp: 1 }, { error }] });
    const failure = await failureOf(scripted([part]).client.send("t", [record, record]));
    expect(failure.sideEffects).toBe("unknown");
    expect(failure.receipts?.[0]).toMatchObject({ offset: 1 });
    expect(failure.receipts?.[1]).toMatchObject({ code: "message_too_large", sideEffects: "none" });
  });

  test("a record that an earlier attempt may have written is not told as unwritten", async () => {
    const error = { ...overloaded, retryable: false, title: "", detail: "" };
    const part = json(207, { receipts: [{ partition: 0, offset: 1, timestamp: 1 }, { error }] });
    const producer = scripted(["broken", part]).client.producer();
    const [first, second] = [producer.send("t", record), producer.send("t", record)];
    expect((await first).offset).toBe(1);
    expect((await failureOf(second)).sideEffects).toBe("unknown");
  });

  test("an error tells of an earlier attempt whose outcome is unknown", async () => {
    const refused = problem({
      ...overloaded,
      status: 413,
      code: "body_too_large",
      retryable: false,
    });
    const failure = await failureOf(scripted(["broken", refused]).client.send("t", record));
    expect([failure.code, failure.sideEffects]).toEqual(["body_too_large", "unknown"]);
  });
});

describe("waits", () => {
  test("they double to five seconds, and end with retryMsMax", async () => {
    const node = scripted(
      Array.from({ length: 20 }, () => problem(overloaded)),
      {
        retryMsMax: 30_000,
      },
    );
    const failure = await failureOf(node.client.send("t", record));
    expect(failure.code).toBe("overloaded");
    expect(node.waits.slice(0, 8)).toEqual([100, 200, 400, 800, 1_600, 3_200, 5_000, 5_000]);
    expect(node.asked.length).toBeLessThan(12);
  });

  test("a node's own word is waited for", async () => {
    const node = scripted([problem({ ...overloaded, retryAfterMs: 9_000 }), receipts(0)]);
    await node.client.send("t", record);
    expect(node.waits).toEqual([9_000]);
    const proxy = scripted([
      new Response("", { status: 503, headers: { "retry-after": "7" } }),
      receipts(0),
    ]);
    await proxy.client.send("t", record);
    expect(proxy.waits).toEqual([7_000]);
  });

  test("an abort ends them with its reason", async () => {
    const leaving = new AbortController();
    const node = scripted(["broken", receipts(0)], {
      onRetry: () => queueMicrotask(() => leaving.abort(new Error("enough"))),
    });
    const sent = node.client.send("t", record, { signal: leaving.signal });
    expect(sent).rejects.toThrow("enough");
    await sent.catch(() => undefined);
    expect(node.asked).toHaveLength(1);
  });

  test("jitter draws from the upper half", () => {
    const error = new RivuletError("", { code: "x", status: 503, retryable: true });
    const delay = (random: number) =>
      retryDelay({ error, repeatable: true, before: 0, urls: 1, random });
    expect([delay(0), delay(1)]).toEqual([50, 100]);
  });
});

describe("several nodes", () => {
  const urls = ["http://one", "http://two", "http://three"];

  test("a lost connection goes to each of them at once, then waits", async () => {
    const node = scripted(["broken", "broken", "broken", receipts(0)], { urls });
    await node.client.send("t", record);
    expect(node.waits).toEqual([0, 0, 100]);
    expect(node.asked.map(({ url }) => new URL(url).host)).toEqual(["one", "two", "three", "one"]);
  });

  test("the one that answered is asked again", async () => {
    const node = scripted(["broken", receipts(0), receipts(1)], { urls });
    await node.client.send("t", record);
    await node.client.send("t", record);
    expect(node.asked.map(({ url }) => new URL(url).host)).toEqual(["one", "two", "two"]);
  });

  test("a refusal for good is not taken elsewhere", async () => {
    const refused = problem({ ...overloaded, status: 404, retryable: false });
    const node = scripted([refused], { urls });
    await failureOf(node.client.read("t"));
    expect(node.asked).toHaveLength(1);
  });
});

describe("what is sent", () => {
  test("a token is asked for each attempt and comes with the caller's headers", async () => {
    let asked = 0;
    const node = scripted(["broken", receipts(0)], {
      token: () => `t${++asked}`,
      headers: { traceparent: "00-a-b-01" },
    });
    await node.client.send("t/with slash", record);
    expect(node.asked.map(({ headers }) => headers["authorization"])).toEqual([
      "Bearer t1",
      "Bearer t2",
    ]);
    expect(node.asked[0].headers["traceparent"]).toBe("00-a-b-01");
    expect(node.asked[0].url).toBe("http://one/v1/topics/t%2Fwith%20slash/records");
  });
});

/** The answer, with a session. */
function told(session: string, step: Response | ((asked: Asked) => Response)): Step {
  return (asked) => {
    const answer = step instanceof Response ? step : step(asked);
    answer.headers.set("rivulet-session", session);
    return answer;
  };
}

const sent = ({ headers }: Asked): string => headers["rivulet-session"] ?? "none";

describe("sessions", () => {
  const id = "0f0e0d0c-0b0a-4908-8706-050403020100";
  const page = { records: [], cursor: "c", partitions: [] };

  test("the highest of what answers told goes with the next request about the topic", async () => {
    const node = scripted([
      told(`${id}.0-z.1-2`, receipts(0)),
      told(`${id}.0-a.2-1`, json(200, page)),
      json(200, page),
      json(200, page),
    ]);
    await node.client.send("t", record);
    await node.client.read("t");
    await node.client.read("t");
    await node.client.read("other");
    const merged = `${id}.0-z.1-2.2-1`;
    expect(node.asked.map(sent)).toEqual(["none", `${id}.0-z.1-2`, merged, "none"]);
  });

  test("one that cannot be fulfilled is told once and forgotten", async () => {
    const ahead = { ...overloaded, code: "session_ahead_of_log", status: 412, retryable: false };
    const node = scripted([told(id, receipts(0)), problem(ahead), json(200, page)]);
    await node.client.send("t", record);
    expect((await failureOf(node.client.read("t"))).code).toBe("session_ahead_of_log");
    await node.client.read("t");
    expect(node.asked.map(sent)).toEqual(["none", id, "none"]);
  });
});

const tellsOf = (node: string, leader: string) => ({
  "rivulet-node": node,
  "rivulet-leader": leader,
});
const written = (headers: Record<string, string>) =>
  json(200, { receipts: [{ partition: 0, offset: 0, timestamp: 1 }] }, headers);
const hostsOf = ({ asked }: { readonly asked: readonly Asked[] }): string[] =>
  asked.map(({ url }) => new URL(url).hostname);
/** As Node tells it. */
const refused = (): never => {
  const cause = Object.assign(new Error("connect ECONNREFUSED"), { code: "ECONNREFUSED" });
  throw new TypeError("fetch failed", { cause });
};

describe("of several nodes", () => {
  const urls = ["http://one", "http://two"];

  test("the one that leads is asked, once its URL is known, until it fails", async () => {
    const node = scripted(
      [
        written(tellsOf("1", "2")),
        "broken",
        written(tellsOf("2", "2")),
        written(tellsOf("2", "2")),
        json(200, topic, tellsOf("2", "2")),
        "broken",
        written(tellsOf("1", "1")),
      ],
      { urls },
    );
    // One tells that two leads, whose URL nobody knows yet; then one is lost, and two answers.
    for (let i = 0; i < 3; i++) await node.client.send("t", record);
    await node.client.admin.describeTopic("t");
    await node.client.send("t", record);
    expect(hostsOf(node)).toEqual(["one", "one", "two", "two", "two", "two", "one"]);
  });

  test("fetch() gives the answer as it comes and passes over a node that is not there", async () => {
    const node = scripted(["broken", problem(overloaded), refused, json(201, topic)], { urls });
    expect((await node.client.fetch("/v1/cluster")).status).toBe(503);
    const ask = { method: "POST", body: "{}" } as const;
    expect((await node.client.fetch("/v1/topics", ask)).status).toBe(201);
    expect(hostsOf(node)).toEqual(["one", "two", "two", "one"]);
    // What may have been done is not done again.
    const once = scripted(["broken"], { urls });
    expect((await failureOf(once.client.fetch("/v1/topics", ask))).sideEffects).toBe("unknown");
  });
});

test("a long body that timed out gets twice the time: a slow uplink gets it through in the end", async () => {
  const allowed: string[] = [];
  const onRetry = ({ message }: Error): void => void allowed.push(message);
  const { client } = scripted(["silent", "silent", receipts(0)], { onRetry });
  await client.send("t", { value: "x".repeat(100_000) });
  expect(allowed).toEqual([expect.stringContaining("30000"), expect.stringContaining("60000")]);
});

const ofDeno = (why: string) => new Error(`error sending request for url (http://one/): ${why}`);

test.each([
  [2, ofDeno("client error (Connect): tcp connect error: Connection refused (os error 111)")],
  [2, ofDeno("client error (Connect): dns error: failed to lookup address information")],
  [2, Object.assign(new Error("getaddrinfo"), { code: "ENOTFOUND" })],
  [1, ofDeno("client error (SendRequest): connection error: Connection reset by peer")],
])("a change is sent again only if it cannot have arrived (%#)", async (count, cause) => {
  const fail = () => Promise.reject(new TypeError("fetch failed", { cause }));
  const { client, asked } = scripted([fail, Response.json({})]);
  await client.admin.createTopic("t").catch(() => undefined);
  expect(asked).toHaveLength(count);
});

test.each(["mine", null])(
  "a fence (%p) that may have been set is not sent again",
  async (token) => {
    const { client, asked } = scripted(["broken", json(200, { token })]);
    const told = await client.admin.setFence("t", { partition: 0, token }).catch((e: unknown) => e);
    expect(told).toMatchObject({ sideEffects: "unknown" });
    expect(asked).toHaveLength(1);
  },
);

test("nor does Bun's fetch send it again, as it would when a kept connection ends", async () => {
  let count = 0;
  using server = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    socket: {
      data(socket, bytes) {
        if (!bytes.includes("HTTP/1.1")) return;
        if (bytes.includes("/fence") && ++count === 1) socket.end();
        else socket.write("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}");
      },
    },
  });
  const { admin } = connect(`http://127.0.0.1:${server.port}`);
  await admin.describeTopic("t");
  await admin.setFence("t", { partition: 0, token: "mine" }).catch(() => undefined);
  expect(count).toBe(1);
});

test("configs that may have been changed are not sent again", async () => {
  const { client, asked } = scripted(["broken", json(200, {})]);
  const told = await client.admin.alterConfigs("t", { "retention.ms": 1 }).catch((e: unknown) => e);
  expect(told).toMatchObject({ sideEffects: "unknown" });
  expect(asked).toHaveLength(1);
});

test.each([
  `atomically([{ topic: "t", value: 1 }], { fence: { id: "f", epoch: 1 } })`,
  `admin.setFence("t", { partition: 0, token: "mine" })`,
  `admin.deleteTopic("t")`,
  `admin.deleteRecords("t", { partition: 0, before: 1 })`,
])(
  "nor does Deno's fetch send %s again",
  async (call) => {
    let count = 0;
    using server = Bun.listen({
      hostname: "127.0.0.1",
      port: 0,
      socket: {
        data(socket, bytes) {
          if (!bytes.includes("HTTP/1.1")) return;
          if (!bytes.includes("GET /") && ++count === 1) socket.end();
          else socket.write("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}");
        },
      },
    });
    const root = `${import.meta.dirname}/../../..`;
    const script = `import { connect } from "./edge/client/client.ts";
    const client = connect("http://127.0.0.1:${server.port}");
    await client.admin.describeTopic("t");
    await client.${call}.catch((error) => console.log(error.code, error.sideEffects));`;
    const env = { ...process.env, NO_PROXY: "127.0.0.1" };
    const deno = Bun.spawn([`${root}/node_modules/.bin/deno`, "eval", script], { cwd: root, env });
    expect([await new Response(deno.stdout).text(), count]).toEqual([
      "connection_failed unknown\n",
      1,
    ]);
  },
  30_000,
);
