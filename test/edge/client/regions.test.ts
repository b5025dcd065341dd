// The client among made-up nodes of three regions, in virtual time.

import { describe, expect, test } from "bun:test";
import { Client, type ConnectOptions } from "../../../edge/client/client.ts";
import { pause, type Environment } from "../../../edge/client/environment.ts";
import { VirtualWorld } from "../../world/virtual-world.ts";
import { json, recordEvent } from "./scripted-node.ts";

const hosts = ["ap1", "us1", "eu1", "eu2"];
const tripMs: Readonly<Record<string, number>> = { ap: 200, us: 80, eu: 2 };
const record = { value: "v" };

class Regions {
  readonly world = new VirtualWorld(1);
  /** By host or by region. */
  readonly faults = new Map<string, "silent" | "cut off" | "slow" | "refuses" | "resets">();
  readonly asked: { host: string; search: string; headers: Headers; signal: AbortSignal }[] = [];
  probes = 0;
  leader = "us1";
  readonly #environment: Environment = {
    fetch: (url, init) => this.#answer(new URL(url), init),
    monotonic: () => this.world.monotonic(),
    random: () => this.world.random(),
    randomBytes: (length) => Uint8Array.from({ length }, () => this.world.random() * 256),
    setTimer: (ms, fn) => {
      const timer = this.world.setTimer(ms, fn);
      return () => timer.cancel();
    },
    defer: queueMicrotask,
  };

  connect(options: ConnectOptions = {}, known = hosts): Client {
    return new Client(
      known.map((host) => `https://${host}`),
      options,
      this.#environment,
    );
  }

  /** A client that has measured the nodes. */
  async warm(writes = 1): Promise<Client> {
    const client = this.connect();
    await this.write(client, 2);
    await this.world.run(1_000);
    await this.write(client, writes);
    return client;
  }

  /** The hosts that were asked. */
  async write(client: Client, times = 1): Promise<readonly string[]> {
    this.asked.length = 0;
    for (let i = 0; i < times; i += 1) await this.world.until(client.send("t", record));
    return this.asked.map(({ host }) => host);
  }

  async timeOf(work: Promise<unknown>): Promise<number> {
    const began = this.world.monotonic();
    return await this.world.until(work.then(() => this.world.monotonic() - began));
  }

  async #answer({ host, pathname, search }: URL, init: RequestInit): Promise<Response> {
    const [region, signal] = [host.slice(0, 2), init.signal!];
    const fault = this.faults.get(host) ?? this.faults.get(region);
    const isProbe = pathname === "/readyz";
    if (isProbe) this.probes += 1;
    else this.asked.push({ host, search, headers: new Headers(init.headers), signal });
    const isSlow = fault === "slow" || fault === "refuses";
    const tookMs = isProbe || fault === "cut off" ? 0 : isSlow ? 3_000 : 90;
    await pause(this.#environment, fault === "silent" ? 1e9 : tripMs[region] + tookMs, signal);
    if (fault === "resets") throw new TypeError("connection reset");
    const headers = {
      "rivulet-node": host,
      "rivulet-leader": this.leader,
      "rivulet-region": `${region}/${host}`,
      "rivulet-took-ms": String(tookMs),
      "rivulet-age-ms": region === "ap" ? "230" : "unknown",
    };
    const refusal = (status: number, code: string) => {
      const facts = { retryable: status === 503, sideEffects: "none", retryAfterMs: 1_000 };
      return json(status, { status, code, title: code, detail: "", ...facts }, headers);
    };
    if (fault === "cut off") return refusal(503, "region_cut_off");
    if (fault === "refuses") return refusal(412, "fence_mismatch");
    if (pathname.endsWith("/tail")) return tailOf(this.asked.length, signal);
    const nodes = [{ http: "https://us1" }, { http: "http://eu1" }, { http: null }];
    const page = { records: [], cursor: "c", partitions: [{ partition: 0 }] };
    return json(200, { receipts: [{ offset: 0 }], nodes, ...page }, headers);
  }
}

/** One record, then silence. */
function tailOf(offset: number, signal: AbortSignal): Response {
  const body = new ReadableStream({
    start(controller) {
      controller.enqueue(new TextEncoder().encode(recordEvent(offset)));
      signal.addEventListener("abort", () => controller.error(signal.reason));
    },
  });
  return new Response(body, { headers: { "content-type": "text/event-stream" } });
}

describe("the node that is asked", () => {
  test("is the nearest, also for a new client; the leader only in that region", async () => {
    const regions = new Regions();
    const client = await regions.warm();
    expect(await regions.write(client, 2)).toEqual(["eu1", "eu1"]);
    expect(await regions.write(regions.connect())).toEqual(["eu1"]);
    regions.leader = "eu2";
    expect(await regions.write(client, 2)).toEqual(["eu1", "eu2"]);
  });

  test("is in the next region at once after region_cut_off, and at home again after the cut", async () => {
    const regions = new Regions();
    const client = await regions.warm();
    regions.faults.set("eu", "cut off");
    regions.asked.length = 0;
    expect(await regions.timeOf(client.send("t", record))).toBeLessThan(200);
    expect(regions.asked.map(({ host }) => host)).toEqual(["eu1", "us1"]);
    expect(new Set(await regions.write(client, 15))).toEqual(new Set(["us1"]));
    regions.faults.clear();
    await regions.world.run(30_000);
    expect((await regions.write(client, 2))[1]).toStartWith("eu");
  });

  test("is left by 50 writers within 2 s when its region falls silent, for a few probes", async () => {
    const regions = new Regions();
    const client = await regions.warm();
    regions.faults.set("eu", "silent");
    regions.probes = 0;
    const writes = Array.from({ length: 50 }, () => client.send("t", record));
    expect(await regions.timeOf(Promise.all(writes))).toBeLessThan(2_000);
    expect(regions.probes).toBeLessThanOrEqual(2 * hosts.length);
  });

  test("is left by a new client whose first URL is silent", async () => {
    const regions = new Regions();
    regions.faults.set("ap", "silent");
    expect(await regions.timeOf(regions.connect().send("t", record))).toBeLessThan(2_000);
  });

  test.each(["silent", "cut off"] as const)("is left by a tail when it is %s", async (fault) => {
    const regions = new Regions();
    const tail = (await regions.warm()).consume("t");
    await regions.world.until(tail.next());
    regions.faults.set("eu", fault);
    expect(await regions.timeOf(tail.next())).toBeLessThan(9_000);
    expect(regions.asked.at(-1)?.host).toBe("us1");
  });

  test("stays at home when the client is cut off with its region, and says why", async () => {
    const regions = new Regions();
    await regions.warm();
    regions.faults.set("eu", "cut off").set("us", "silent").set("ap", "silent");
    const sent = regions.connect({ retryMsMax: 10_000 }).send("t", record);
    const error = await regions.world.until(sent.catch((thrown: unknown) => thrown));
    expect(error).toMatchObject({ code: "region_cut_off" });
  });

  test("is kept while it is only slow; an idle client probes nobody", async () => {
    const regions = new Regions();
    const client = await regions.warm();
    regions.faults.set("eu", "slow");
    expect(await regions.write(client, 3)).toEqual(["eu1", "eu1", "eu1"]);
    await regions.world.run(1_000);
    regions.probes = 0;
    await regions.world.run(60_000);
    expect(regions.probes).toBe(0);
  });

  test("may be one that the cluster names, but not by plain http", async () => {
    const regions = new Regions();
    const client = regions.connect({ discover: true }, ["ap1"]);
    expect((await regions.write(client, 6)).at(-1)).toBe("us1");
    // The node that names them asks nobody for it.
    const levels = regions.asked.flatMap(({ headers }) => headers.get("rivulet-consistency") ?? []);
    expect(levels).toEqual(["local"]);
  });
});

describe("a hedge", () => {
  test("has the same key, ends the loser, and is not repeated for 20 requests", async () => {
    const regions = new Regions();
    const client = await regions.warm(19);
    regions.faults.set("eu1", "slow");
    expect(await regions.write(client, 3)).toEqual(["eu1", "eu2", "eu1", "eu1"]);
    const [loser, winner] = regions.asked;
    expect(winner.headers.get("idempotency-key")).toBe(loser.headers.get("idempotency-key"));
    expect([loser.signal.aborted, winner.signal.aborted]).toEqual([true, false]);
  });

  test.each<[string, number, (client: Client) => Promise<unknown>]>([
    ["an atomic commit", 1, (client) => client.atomically([{ topic: "t", ...record }])],
    ["a long poll", 1, (client) => client.read("t", { waitMs: 5_000 })],
    ["four at once", 4, (client) => client.send("t", record)],
  ])("is not sent for %s", async (_, length, ask) => {
    const regions = new Regions();
    const client = await regions.warm(19);
    regions.faults.set("eu1", "slow");
    await regions.world.until(Promise.all(Array.from({ length }, () => ask(client))));
    expect(regions.asked).toHaveLength(19 + length);
  });

  test("whose outcome is unknown makes a refusal's side effects unknown", async () => {
    const regions = new Regions();
    const client = await regions.warm(19);
    regions.faults.set("eu1", "refuses").set("eu2", "resets");
    const error = await regions.world.until(
      client.send("t", record).catch((thrown: unknown) => thrown),
    );
    expect(error).toMatchObject({ code: "fence_mismatch", sideEffects: "unknown" });
  });
});

test("consistency and acks are sent, and the age is told", async () => {
  const regions = new Regions();
  const { world, asked } = regions;
  const client = regions.connect({ headers: { "Rivulet-Consistency": "local" } });
  expect((await world.until(client.read("t", { consistency: "bounded=5s" }))).ageMs).toBe(230);
  expect(asked[0].headers.get("rivulet-consistency")).toBe("bounded=5s");
  await world.until(client.send("t", record, { acks: "all-regions" }));
  await world.until(client.producer({ acks: "all-regions" }).send("t", record));
  expect(asked.slice(1).map(({ search }) => search)).toEqual([
    "?acks=all-regions",
    "?acks=all-regions",
  ]);
  expect((await world.until(regions.connect({}, ["eu1"]).read("t"))).ageMs).toBe(Infinity);
});
