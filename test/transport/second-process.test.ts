// A process that hears for long that another runs as its node stops for good. What must not pass for that.

import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { codes, refuse, type Fault } from "../../src/errors.ts";
import { encodeFault } from "../../src/transport/call-message.ts";
import { PeerRoutes } from "../../src/transport/peer-routes.ts";
import { systemWorld } from "../../src/world.ts";
import { until } from "../world/real-time.ts";
import { addressed, connected, introduce } from "./conformance.ts";
import { type LoggedMember, startNode } from "./http2-nodes.ts";

const takeoverMs = 60_000;
const status = codes.precondition_failed.http;

const started: LoggedMember[] = [];
afterEach(async () => {
  mock.restore();
  for (const { transport } of started.splice(0)) await transport.close();
});

/** Nodes with one clock, which a test moves ahead. */
function site() {
  const seen = { aheadMs: 0, refusals: [] as string[] };
  const world = { ...systemWorld, monotonic: () => systemWorld.monotonic() + seen.aheadMs };
  const onRefused = (_: number, { code }: Fault) => void seen.refusals.push(code);
  const node = async (nodeId: number): Promise<LoggedMember> => {
    const member = await startNode(nodeId, { world, onRefused, timings: { takeoverMs } });
    started.push(member);
    return member;
  };
  return { seen, node };
}

test("a refusal that is read late does not prove that the former process lives", async () => {
  const { seen, node } = site();
  const [peer, former, next] = [await node(1), await node(2), await node(2)];
  introduce([peer, former]);
  await connected([peer, former]);
  const answer = Reflect.get(PeerRoutes.prototype, "answer");
  let refusals = 0;
  spyOn(PeerRoutes.prototype, "answer").mockImplementation(async function (
    this: PeerRoutes,
    request,
  ) {
    const answered = await answer.call(this, request);
    if (answered.status !== status || !request.path.endsWith("/control")) return answered;
    if (++refusals !== 2) return answered;
    await former.transport.close();
    seen.aheadMs += 3 * takeoverMs;
    return answered;
  });
  next.transport.setPeers([addressed(peer)]);
  await until(() => seen.aheadMs > 0, "the second refusal");
  peer.transport.setPeers([addressed(next)]);
  await connected([peer, next]);
  expect(seen.refusals).toEqual([]);
});

test("nor does the word of one who has not proven to be the peer", async () => {
  const { seen, node } = site();
  const [stranger, healthy] = [await node(1), await node(2)];
  const body = encodeFault(refuse("precondition_failed", "Another process runs"));
  const asked = spyOn(PeerRoutes.prototype, "answer").mockImplementation(async () => {
    seen.aheadMs += 3 * takeoverMs;
    return { status, body };
  });
  healthy.transport.setPeers([addressed(stranger)]);
  await until(() => asked.mock.calls.length >= 10, "some hellos");
  expect(seen.refusals).toEqual([]);
});
