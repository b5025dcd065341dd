// What a reader of topics can make a source do with a short question.

import { expect, spyOn, test } from "bun:test";
import { pack } from "msgpackr";
import { recordsInTurn } from "../../edge/server/page.ts";
import { Steps } from "../../edge/server/steps.ts";
import { anonymous } from "../../src/authorize.ts";
import { granted } from "../../src/errors.ts";
import { compare, describe, fetchPages } from "../../src/mirror/source.ts";
import { Security } from "../../src/security/security.ts";
import { fetchOf } from "../broker/requests.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { partsOf, twoSites, write } from "./two-sites.ts";

test("a slow pattern gives way to others, and ends when its caller has left", async () => {
  const { world, a } = await twoSites();
  const left = new AbortController();
  let ms = 0;
  const slow = { monotonic: () => (ms += 10), defer: (go: () => void) => (left.abort(), go()) };
  const asked = { ...partsOf(a), world: slow as never, caller: anonymous };
  const ask = (more = {}) =>
    world.until(
      describe({ ...asked, ...more }, { topics: ".*" }).catch((thrown: unknown) => thrown),
    );
  expect(await ask({ signal: left.signal })).toMatchObject({ code: "request_timed_out" });
  expect(await ask()).toMatchObject({ topics: [{ name: "t" }] });
}, 120_000);

test("a fetch names each partition once", async () => {
  const { a } = await twoSites();
  const history = { originId: "", epoch: 0, clusterId: "", regions: [], sample: null };
  const positions = [1, 2].map((offset) => ({ topic: "t", partition: 0, offset, ...history }));
  using held = new DisposableStack();
  const fetched = fetchPages({ ...partsOf(a), caller: anonymous }, { positions, waitMs: 0 }, held);
  expect(await fetched.catch((thrown: unknown) => thrown)).toMatchObject({
    code: "invalid_request",
  });
}, 120_000);

test("a comparison reads no more when its caller has left", async () => {
  const { world, a } = await twoSites();
  await write(a, "a");
  const asked = { ...partsOf(a), caller: anonymous, signal: AbortSignal.abort() };
  const compared = compare(asked, { topic: "t", samples: [], ends: [1] });
  expect(await world.until(compared.catch(String))).toContain("cut short");
}, 120_000);

test.each([
  ["mirroring", "fetch"],
  ["mirroring", "compare"],
  ["backups", "read"],
])(
  "a large page waits for its turn, and then needs its right: %s %s",
  async (route, verb) => {
    await using node = await startSecureNode();
    const { broker } = node.node;
    await node.send(node.admin, "POST /v1/topics", { name: "t", partitions: 1 });
    await node.send(node.admin, "POST /v1/topics/t/records", {
      records: [{ value: "x".repeat(100_000) }],
    });
    const [{ topicId }, { clusterId }] = [broker.topics.named("t")!, broker.status()];
    const place = { topic: "t", partition: 0, offset: 0 };
    const positions = [{ ...place, originId: topicId, epoch: 0, clusterId, regions: [] }];
    const question = {
      fetch: { positions, waitMs: 0 },
      compare: { topic: "t", samples: [], ends: [1] },
      read: { ...place, topicId, isolation: "committed" },
    }[verb];
    const read = () =>
      fetch(`${node.url}/v1/${route}/reads`, {
        method: "POST",
        headers: {
          authorization: `Bearer ${node.admin}`,
          "content-type": "application/vnd.msgpack",
        },
        body: new Uint8Array(pack({ version: 1, verb, question })),
      }).then((answer) => answer.text());
    expect(await read()).toContain(verb === "compare" ? "crc" : "x".repeat(100_000));
    using rights = spyOn(Security.prototype, "authorize");
    using _ = spyOn(Steps.prototype, "next").mockImplementation(async (_address, options) => {
      if (options?.kind === "page")
        rights.mockImplementation((_who, _action, { type }) => type !== "topic");
    });
    expect((await read()).slice(0, 500)).toContain("may not read");
  },
  60_000,
);

test("reads at once have a turn each, and who holds a page stands in no line for another", async () => {
  const counts = { turns: 0, ended: 0, steps: 0 };
  const page = { partitions: [{ ok: true, batches: [new Uint8Array(100_000)] }], release() {} };
  const services = {
    broker: { records: { fetch: async () => ({ ...page }) } },
    largeReads: { isSparing: false },
    pageTurns: { now: () => ++counts.turns && { end: () => ++counts.ended } },
    steps: { next: async () => ++counts.steps },
  };
  const records = recordsInTurn({ services, context: { request: new AbortController() } } as never);
  const read = async () => granted(await records.fetch(fetchOf("t")));
  const held = [...(await Promise.all([read(), read()])), await read()];
  expect(counts).toEqual({ turns: 2, ended: 2, steps: 3 });
  for (const one of held) one.release();
  await read();
  expect(counts).toEqual({ turns: 3, ended: 3, steps: 4 });
});
