// One step wakes only so many subscriptions.

import { expect, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import { rows } from "../../src/durable-streams/catalog-table.ts";
import { DurableStreams } from "../../src/durable-streams/durable-streams.ts";
import { idle } from "../../src/durable-streams/wakes.ts";
import { Waker, type WakerParts } from "../../src/durable-streams/waker.ts";
import { ownerFrom } from "../../src/security/owners.ts";
import { Sites } from "../mirror/sites.ts";

test("subscriptions that always have work do not keep later ones from being woken", async () => {
  const { cluster, processes } = await new Sites().add("a", 1);
  const { world } = cluster;
  const [[{ broker }, { security }]] = processes;
  const parts = { world, broker, security, allowPrivate: [], warn: () => undefined };
  const durable = new DurableStreams(parts, AbortSignal.abort());
  const { catalog, streams, subscriptions } = durable;
  const waker = new Waker({ ...parts, catalog, streams, subscriptions } as unknown as WakerParts);
  const delivery = { type: "pull-wake", stream: "wakes" } as const;
  const config = { pattern: "*", streams: [], delivery, leaseMs: 30_000, description: null };
  const wish = { config, owner: ownerFrom(security, anonymous), rootUrl: "" };
  for (let n = 0; n < 40; n += 1) await world.until(subscriptions.create({ ...wish, id: `s${n}` }));
  const settings = { ttlSeconds: null, expiresAt: null, contentType: null, fork: null };
  const content = { closes: false, valuesFor: async () => [new Uint8Array(1)] };
  await world.until(durable.create({ path: "work", ...settings, ...content }));

  const all = () => [...catalog.known().subscriptions.values()];
  const wakeAndRelease = async () => {
    await waker.step(await waker.survey(await catalog.table()));
    await catalog.change(() =>
      all().flatMap((one) => (one.wake === null ? [] : rows.subscription(one.id, idle(one)))),
    );
    return all().filter(({ generation }) => generation > 0).length;
  };
  expect(await world.until(wakeAndRelease())).toBeLessThan(40);
  expect(await world.until(wakeAndRelease())).toBe(40);
}, 60_000);
