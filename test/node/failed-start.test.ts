// A start that fails may be followed by another in the same process (overtaken-port.test.ts).

import { expect, spyOn, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Fault } from "../../src/errors.ts";
import type { Store } from "../../src/journal/store.ts";
import { becomeMember } from "../../src/node/data-folder.ts";
import { freePort } from "../../src/node/free-port.ts";
import { startNode } from "../../src/node/node.ts";
import { writeNotices, writeOrder } from "../../src/node/recovering.ts";
import { Freshness } from "../../src/security/freshness.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import { StillWorld } from "../world/virtual-world.ts";

test("a member whose doors do not open stops asking whether its keys are up to date", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-failed-start-"));
  using _folder = { [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
  using closed = spyOn(Freshness.prototype, "close");
  const http = { host: "127.0.0.1", port: await sparePort(), loopback: true };
  const listen = { ...http, port: await sparePort() };
  const unset = { advertisePeer: null, advertiseHttp: null, region: null, secret: null, tls: null };
  const taken = new Error("The port is taken");
  const fault = await startNode({
    storage: { dir },
    version: "0.1.0",
    http,
    peer: { listen, join: [], ...unset },
    auth: { mode: "on" },
    serve: () => Promise.reject(taken),
  }).catch((thrown: unknown) => thrown);
  expect(fault).toBe(taken);
  expect(closed).toHaveBeenCalledTimes(1);
});

test("a survivor whose journal is of no use leaves nothing that goes on with its recovery", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-failed-start-"));
  using _folder = { [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
  becomeMember(dir, { nodeId: 2, clusterId: "c-1", controllerIncarnation: 2 });
  writeNotices(dir, [{ recovery: 1_001, survivors: [1, 2], alone: [], stay: null }]);
  const world = new StillWorld();
  const http = { host: "127.0.0.1", port: await sparePort(), loopback: true };
  const listen = { ...http, port: await sparePort() };
  const unset = { advertisePeer: null, advertiseHttp: null, region: null, secret: null, tls: null };
  const peer = { listen, join: [], ...unset };
  const node = startNode({ storage: { dir }, version: "0.1.0", http, peer, world });
  expect(await node.catch(String)).toContain("its journal is gone");
  await world.run(60_000);
  expect(world.timers).toBe(0);
});

/** A journal watches such a disk until it is closed. */
function onFullDisk(store: Store): Store {
  store.disk.space = () => Promise.resolve({ freeBytes: 0, usedBytes: 0 });
  return store;
}

test("a start that fails while it obeys an order closes its journal", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-failed-start-"));
  using _folder = { [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
  becomeMember(dir, { nodeId: 1, clusterId: "c-1", controllerIncarnation: 1 });
  writeOrder(dir, { recovery: 1_001, alone: [], stay: null });
  mkdirSync(join(dir, "recovery.json.tmp"));
  const world = new StillWorld();
  const http = { host: "127.0.0.1", port: 0, loopback: true };
  const node = startNode({ storage: { dir, through: onFullDisk }, version: "0.1.0", http, world });
  expect(await node.catch(String)).toContain("EISDIR");
  await world.run(60_000);
  expect(world.timers).toBe(0);
});

test("a member that accepts a loss on a failing disk tells the disk's fault", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-failed-start-"));
  using _folder = { [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
  becomeMember(dir, { nodeId: 1, clusterId: "c-1", controllerIncarnation: 1 });
  const failed = new Fault("storage_failed", "Cannot list the journal: EIO");
  const through = (store: Store): Store => {
    store.disk.list = () => Promise.reject(failed);
    return store;
  };
  const http = { host: "127.0.0.1", port: 0, loopback: true };
  const node = startNode({ storage: { dir, through }, version: "0.1.0", http, acceptLoss: true });
  expect(await node.catch((thrown: unknown) => thrown)).toBe(failed);
});

test("a start whose monitor does not load closes its HTTP port", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-failed-start-"));
  using _folder = { [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
  const http = { host: "127.0.0.1", port: await sparePort(), loopback: true };
  const monitoring = { webhook: "no URL" };
  const node = startNode({ storage: { dir }, version: "0.1.0", http, monitoring });
  expect(await node.catch(String)).toContain("--alert-webhook");
  expect(await freePort(http.host, http.port)).toBe(http.port);
});
