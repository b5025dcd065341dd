// Transactions that are run at a copy by mistake. Partition 1 of "t" is empty there, and so not sealed yet.

import { expect, setDefaultTimeout, test } from "bun:test";
import type { LocalBroker } from "../../src/broker/local-broker.ts";
import { granted, refusalOf } from "../../src/errors.ts";
import { produce } from "../broker/requests.ts";
import { beginTransaction, keyedBatch } from "./sites.ts";
import { mirrored, switchTo } from "./two-sites.ts";

setDefaultTimeout(60_000);

const attempts: Readonly<Record<string, (broker: LocalBroker) => Promise<object>>> = {
  "of version 1": (broker) => beginTransaction(broker, "no", 1).catch(refusalOf),
  async "of version 2"({ transactions, records }) {
    const transaction = { transactionalId: "no", version: 2 } as const;
    const { producerId: id, producerEpoch: epoch } = granted(
      await transactions.init({ transactionalId: "no", timeoutMs: 4_000, current: null }),
    );
    const producer = { id, epoch, baseSequence: 0 };
    const batch = keyedBatch(["no"], { transactional: true, producer });
    return (await records.produce(produce("t", batch, { partition: 1, transaction })))[0];
  },
  "of an atomic commit"({ atomic }) {
    const record = { topic: "t", key: null, value: null, headers: [], timestamp: -1 };
    const records = [0, 1].map((partition) => ({ ...record, partition }));
    return atomic.commit({ records, timeoutMs: 5_000 });
  },
  "that an administrator ends"({ transactions }) {
    const marker = { type: "abort", producerId: 7, producerEpoch: 0, coordinatorEpoch: 0 } as const;
    return transactions.writeMarker({ topic: "t", partition: 1 }, marker);
  },
};

test.each(Object.keys(attempts))("a transaction %s takes no offset of a copy", async (name) => {
  const { world, a, b } = await mirrored();
  expect(await world.until(attempts[name](b.broker))).toMatchObject({ code: "topic_is_mirrored" });
  // What is open is aborted at its timeout.
  await world.run(10_000);
  const append = produce("t", keyedBatch(["x", "y"]), { partition: 1 });
  await world.until(a.broker.records.produce(append));
  await world.run(3_000);
  expect(await b.read(1)).toEqual(["0 x", "1 y"]);
});

test("an atomic commit that is sent again after a switch hears that it counts", async () => {
  const { world, a, b } = await mirrored();
  const record = { topic: "t", key: null, value: null, headers: [], timestamp: -1 };
  const records = [0, 1].map((partition) => ({ ...record, partition }));
  const commit = (key: string) => {
    const idempotency = { key, principal: "", bodyHash: new Uint8Array(16) };
    return world.until(a.broker.atomic.commit({ records, idempotency, timeoutMs: 5_000 }));
  };
  expect(await commit("k")).toMatchObject({ duplicate: false });
  await switchTo(b);
  expect(await commit("k")).toMatchObject({ duplicate: true });
  expect(await commit("new")).toMatchObject({ code: "topic_is_mirrored", sideEffects: "none" });
});

test("a transaction of version 1 that has named only a mirrored topic can be aborted", async () => {
  const { world, b } = await mirrored();
  const { transactions } = b.broker;
  const init = { transactionalId: "no", timeoutMs: 4_000, current: null };
  const { producerId, producerEpoch } = granted(await world.until(transactions.init(init)));
  const who = { transactionalId: "no", version: 1, producerId, producerEpoch } as const;
  const partitions = [{ topic: "t", partition: 1 }];
  await world.until(transactions.addPartitions({ ...who, partitions }));
  const ended = await world.until(transactions.end({ ...who, outcome: "abort" }));
  expect(ended).toMatchObject({ ok: true });
});
