// A share group is deleted in two steps: the group, then its offsets.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import type { ShareService } from "../../src/broker/shares/share-service.ts";
import { refuse } from "../../src/errors.ts";
import { onBehalfOf } from "../../src/leaving.ts";
import { groupId, Queue } from "./queue.ts";

setDefaultTimeout(60_000);

async function workedOff() {
  const queue = await Queue.of({ nodes: 3 });
  await queue.send(["a", "b"]);
  await queue.settle(await queue.lease(), { type: "ack" });
  const remove = () =>
    queue.broker.groups.ask({ kind: "deleteGroup", groupId }, { where: "anywhere" });
  return { queue, remove };
}

test("a group's offsets follow it though the caller leaves while it is deleted", async () => {
  const { queue, remove } = await workedOff();
  const caller = { signal: AbortSignal.abort(), graceEnd: queue.cluster.world.monotonic() + 0.001 };
  await queue.cluster.until(onBehalfOf(caller, remove));
  const progress = await queue.cluster.until((await queue.broker.shares()).progress(groupId));
  expect(progress).toMatchObject({ code: "group_id_not_found" });
  expect(await queue.values()).toEqual(["a", "b"]);
});

test("a deletion that fails at the offsets is not said to have done nothing", async () => {
  const { queue, remove } = await workedOff();
  const shares = (await queue.broker.shares()) as ShareService;
  const away = refuse("coordinator_not_available", "No leader");
  spyOn(shares, "deleteAllOffsets").mockResolvedValueOnce(away);
  expect(await queue.cluster.until(remove())).toMatchObject({ sideEffects: "unknown" });
});
