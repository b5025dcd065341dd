import { expect, test } from "bun:test";
import { Bug } from "../../src/assert.ts";
import { controllerLogId } from "../../src/cluster/controller.ts";
import { writeOrder } from "../../src/node/recovering.ts";
import { SurvivingNode } from "../../src/node/survivor.ts";
import { newFolder } from "../backup/site.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

test("end() tries again after a disk's fault, but not after a bug", async () => {
  using folder = newFolder();
  const [world, dir] = [new VirtualWorld(), folder.path];
  writeOrder(dir, { recovery: 1, alone: [[controllerLogId, 1]], stay: null, othersStay: true });
  const survivor = new SurvivingNode({ world, dir, recovery: 1, calls: { serve() {} } } as never);
  const thrown = [new Error("EIO"), new Bug("planted")];
  const cutLog = (): void => {
    if (thrown.length > 0) throw thrown.shift()!;
  };
  const ended = survivor.end({ cutLog, state: { nodes: new Map() } } as never).catch(String);
  expect(await world.until(ended)).toBe("Bug: planted");
});
