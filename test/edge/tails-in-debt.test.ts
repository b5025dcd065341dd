// Proxies and our own client end a tail that is silent, and an EventSource gives up at the 429 that it gets next.

import { expect, spyOn, test } from "bun:test";
import type { RouteContext } from "../../edge/server/route-context.ts";
import { viewEvents } from "../../edge/server/view-events.ts";
import { Quotas } from "../../src/security/quotas.ts";
import { nextTurn } from "../../src/world.ts";
import { StillWorld, type VirtualWorld } from "../world/virtual-world.ts";
import { EventReader } from "./events.ts";
import { openDoor } from "./harness.ts";

async function passSeconds(world: VirtualWorld, seconds: number): Promise<void> {
  for (let passed = 0; passed < seconds; passed++) {
    world.advance(1_000);
    await nextTurn(world);
  }
}

test("a topic's tail in debt sends comments, and goes on where it was", async () => {
  const node = await openDoor();
  await using _ = { [Symbol.asyncDispose]: () => node.close() };
  const write = (value: string) => node.ask("POST /v1/topics/t/records", { records: [{ value }] });
  await write("a");
  using charge = spyOn(Quotas.prototype, "charge");
  charge.mockReturnValue(600_000);
  const events = new EventReader(await node.send("GET /v1/topics/t/tail?from=earliest"));
  await events.record();
  await write("b");
  for (let i = 0; i < 2; i++) {
    const comment = events.bytes();
    await passSeconds(node.world, 16);
    expect(Bun.peek(comment)).toMatch(/^:.*\n$/);
  }
  charge.mockReturnValue(0);
  await passSeconds(node.world, 2);
  expect((await events.record()).json.value).toBe("b");
});

test("a view's tail in debt sends comments, and goes on when the quota is raised", async () => {
  const world = new StillWorld();
  let [debtMs, text] = [600_000, ""];
  const waiters = { take() {}, leave() {} };
  const services = { world, waiters, closing: new AbortController().signal };
  const call = { services, context: { request: new AbortController() }, charge: () => debtMs };
  viewEvents(call as unknown as RouteContext, async function* () {})({
    write: (bytes) => Boolean((text += new TextDecoder().decode(bytes))),
    end: () => void (text += "end"),
  });
  await passSeconds(world, 32);
  debtMs = 0;
  await passSeconds(world, 2);
  expect(text).toBe("retry: 1000\n:\n:\nend");
});
