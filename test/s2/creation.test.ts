// A stream's topic is made before its row, and much may happen between the two.

import { expect, spyOn, test } from "bun:test";
import { appendIfEndsAt } from "../../src/broker/conditional-append.ts";
import { granted } from "../../src/errors.ts";
import { ownHeaders } from "../../src/s2/records.ts";
import { S2 } from "../../src/s2/s2.ts";
import type { Append } from "../../src/s2/sequencing.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";

const how = { mode: "keep", config: {}, requestHash: null } as const;
const name = { basin: "my-basin", name: "s" };

async function twoDoors() {
  const cluster = await BrokerCluster.of(1);
  const [slow, other] = [0, 1].map(() => new S2(cluster.world, cluster.node(1).broker));
  await cluster.until(other.basins.provision({ name: name.basin, location: null }, how));
  return { cluster, slow, other };
}

test("a creation that stalled does not replace the row of a later stream of its name", async () => {
  const { cluster, slow, other } = await twoDoors();
  const change = slow.catalog.change.bind(slow.catalog);
  let later = "";
  spyOn(slow.catalog, "change").mockImplementationOnce(async (decide) => {
    await other.streams.delete((await other.streams.provision(name, how)).row);
    later = (await other.streams.provision(name, how)).row.topicId;
    return await change(decide);
  });
  await cluster.until(slow.streams.provision(name, how).catch(() => undefined));
  expect((await cluster.until(other.streams.current(name)))?.topicId).toBe(later);
}, 60_000);

test("a row whose topic another door has deleted is replaced", async () => {
  const { cluster, slow, other } = await twoDoors();
  await cluster.until(other.streams.provision(name, how));
  granted(await cluster.until(cluster.broker(1).topics.delete("s2.my-basin.s")));
  expect((await cluster.until(slow.streams.provision(name, how))).result).toBe("created");
}, 60_000);

test("somebody else's empty topic is not taken for another config of 2 MiB", async () => {
  const { cluster, other } = await twoDoors();
  const theirs = {
    name: "s2.my-basin.s",
    partitions: 1,
    configs: { "retention.bytes": "2097152" },
  };
  granted(await cluster.until(cluster.broker(1).topics.create(theirs)));
  const made = other.streams.provision(name, how).catch((thrown: unknown) => String(thrown));
  expect(await cluster.until(made)).toContain("is no stream");
}, 60_000);

const command = (verb: string, ...body: number[]) => ({
  headers: [["", Buffer.from(verb)] as const],
  body: Uint8Array.from(body),
});

test("a trim that stalled takes nothing from a later stream of its name", async () => {
  const { cluster, slow, other } = await twoDoors();
  const append = async (door: S2, records: Append["input"]["records"]) => {
    const { row } = await door.streams.provision(name, how);
    const { timestamping } = row.config;
    const { appender } = door.streams.open(row);
    await appender.append({ input: { records }, timestamping, session: { hasFailed: false } });
  };
  spyOn(slow.catalog, "change").mockImplementationOnce(async () => {
    await other.streams.delete((await other.streams.current(name))!);
    await append(other, [{ headers: [], body: Buffer.from("kept") }]);
    return true;
  });
  await cluster.until(other.streams.provision(name, how));
  await cluster.until(
    append(slow, [command("fence", 97), command("trim", 0, 0, 0, 0, 0, 0, 0, 1)]),
  );
  expect(
    await cluster.until(cluster.broker(1).records.currentBounds("s2.my-basin.s")),
  ).toMatchObject([{ logStartOffset: 0, highWatermark: 1 }]);
}, 60_000);

const after = (min_age_secs: number) => ({ delete_on_empty: { min_age_secs } });

test.each([0, 3_600])(
  "a sweep that stalled heeds a min_age_secs of %d that was set meanwhile",
  async (seconds) => {
    const { cluster, slow, other } = await twoDoors();
    const { row } = await cluster.until(
      other.streams.provision(name, { ...how, config: after(1) }),
    );
    await cluster.until(slow.sweep());
    await cluster.world.run(2_000);
    const { log } = slow.streams.open(row);
    const bounds = log.bounds.bind(log);
    spyOn(log, "bounds").mockImplementationOnce(async () => {
      await other.streams.reconfigure(row, after(seconds));
      return await bounds();
    });
    await cluster.until(slow.sweep());
    expect(await cluster.until(other.streams.current(name))).toMatchObject({
      config: after(seconds),
    });
  },
  60_000,
);

test("a deletion that broke off is finished though delete_on_empty was lifted since", async () => {
  const { cluster, slow, other } = await twoDoors();
  const { row } = await cluster.until(other.streams.provision(name, { ...how, config: after(1) }));
  await cluster.until(slow.sweep());
  await cluster.world.run(2_000);
  spyOn(slow.streams, "delete").mockRejectedValueOnce(new Error("No controller"));
  await cluster.until(slow.sweep());
  await cluster.until(other.streams.reconfigure(row, after(0)));
  expect(await cluster.until(other.streams.open(row).log.end())).toMatchObject({ isClosed: true });
  await cluster.until(slow.sweep());
  expect(await cluster.until(other.streams.current(name))).toBeNull();
}, 60_000);

test("a stream that was seen empty stays when delete_on_empty is lifted", async () => {
  const { cluster, slow, other } = await twoDoors();
  const { row } = await cluster.until(other.streams.provision(name, { ...how, config: after(1) }));
  await cluster.until(slow.sweep());
  await cluster.until(other.streams.reconfigure(row, after(0)));
  await cluster.world.run(2_000);
  await cluster.until(slow.sweep());
  expect(await cluster.until(other.streams.current(name))).not.toBeNull();
}, 60_000);

test.each([0, 1])(
  "a writer's copy of the sweep's header at offset %d deletes no stream",
  async (at) => {
    const { cluster, slow, other } = await twoDoors();
    const { row } = await cluster.until(
      other.streams.provision(name, { ...how, config: after(60) }),
    );
    await cluster.until(slow.sweep());
    const { broker } = cluster.node(1);
    const kept = {
      key: null,
      value: Buffer.from("kept"),
      headers: [],
      timestamp: cluster.world.now(),
    };
    const forged = { ...kept, headers: [[ownHeaders.closed, Buffer.from("x")] as const] };
    const end = { topic: "s2.my-basin.s", topicId: row.topicId, offset: 0 };
    const records = at === 0 ? [forged] : [kept, forged];
    await cluster.until(appendIfEndsAt({ broker, slabs: broker.internals.slabs }, end, records));
    await cluster.until(slow.sweep());
    expect(await cluster.until(other.streams.current(name))).not.toBeNull();
    expect(await cluster.until(other.streams.open(row).log.end())).toMatchObject({
      isClosed: false,
    });
  },
  60_000,
);

test("a sweep that stalled does not replace the end that a later one saw", async () => {
  const { cluster, slow, other } = await twoDoors();
  const { row } = await cluster.until(other.streams.provision(name, { ...how, config: after(1) }));
  spyOn(slow.streams.open(row).log, "bounds").mockImplementationOnce(async () => {
    await other.streams.open(row).appender.append({
      input: { records: [command("trim", 0, 0, 0, 0, 0, 0, 0, 1)] },
      timestamping: row.config.timestamping,
      session: { hasFailed: false },
    });
    await other.sweep();
    return { start: 0, end: 0 };
  });
  await cluster.until(slow.sweep());
  expect((await cluster.until(other.streams.current(name)))?.seenEmpty?.end).toBe(1);
}, 60_000);

test.each([37, 200_000])(
  "a header of %d bytes from another door is no token",
  async (bytes) => {
    const { cluster, other } = await twoDoors();
    const { row } = await cluster.until(other.streams.provision(name, how));
    const { broker } = cluster.node(1);
    const headers = [[ownHeaders.fence, new Uint8Array(bytes)] as const];
    const forged = { key: null, value: null, headers, timestamp: cluster.world.now() };
    const end = { topic: "s2.my-basin.s", topicId: row.topicId, offset: 0 };
    await cluster.until(appendIfEndsAt({ broker, slabs: broker.internals.slabs }, end, [forged]));
    await cluster.until(
      other.streams.open(row).appender.append({
        input: { records: [{ headers: [], body: Buffer.from("next") }] },
        timestamping: row.config.timestamping,
        session: { hasFailed: false },
      }),
    );
    expect((await cluster.until(other.streams.current(name)))?.fence).toBeUndefined();
  },
  60_000,
);

test("the topic of a creation that its basin's deletion overtook is taken by the next one", async () => {
  const { cluster, slow, other } = await twoDoors();
  const change = slow.catalog.change.bind(slow.catalog);
  spyOn(slow.catalog, "change").mockImplementationOnce(async (decide) => {
    await other.basins.delete(name.basin, () => undefined);
    return await change(decide);
  });
  expect(await cluster.until(slow.streams.provision(name, how).catch(() => null))).toBeNull();
  const { topicId } = cluster.broker(1).topics.named("s2.my-basin.s")!;
  await cluster.until(other.basins.provision({ name: name.basin, location: null }, how));
  expect((await cluster.until(other.streams.provision(name, how))).row.topicId).toBe(topicId);
}, 60_000);
