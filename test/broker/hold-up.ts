// A change that stays on its way between two nodes until the test lets it arrive.

import { expect, spyOn } from "bun:test";
import { onBehalfOf } from "../../src/leaving.ts";
import { decodeCallMessage } from "../../src/transport/call-message.ts";
import type { OutPacket } from "../../src/transport/transport.ts";
import type { BrokerCluster } from "./broker-cluster.ts";

interface Way {
  readonly gateway: number;
  readonly leader: number;
  /** Until the client hangs up. Default: as long as a change lives. */
  readonly heldMs?: number;
}

/** Holds up the first change that the gateway sends to the leader. Returns what lets it arrive. */
export async function holdUp(
  cluster: BrokerCluster,
  { gateway, leader, heldMs = 1_000 }: Way,
  ask: (signal: AbortSignal) => Promise<object>,
): Promise<() => Promise<void>> {
  const { transport } = cluster.node(gateway);
  const send = transport.send.bind(transport);
  const held: OutPacket[] = [];
  const spy = spyOn(transport, "send").mockImplementation((to, lane, packet) => {
    if (to !== leader || lane !== "call") return send(to, lane, packet);
    const { kind, time } = decodeCallMessage(packet.head)!;
    const isHeld = kind === "question" && time !== undefined && held.length === 0;
    return isHeld ? held.push(packet) > 0 : send(to, lane, packet);
  });
  const connection = new AbortController();
  const { signal } = connection;
  void onBehalfOf({ signal, graceEnd: 0 }, () => ask(signal));
  await cluster.world.run(heldMs);
  expect(held).toHaveLength(1);
  spy.mockRestore();
  connection.abort();
  return async () => {
    send(leader, "call", held[0]);
    await cluster.world.run(2_000);
  };
}

/** To `leader` from another node that has just had an answer from there. */
export async function wayTo(leader: number, ask: (gateway: number) => Promise<unknown>) {
  const gateway = (leader % 3) + 1;
  await ask(gateway);
  return { gateway, leader };
}
