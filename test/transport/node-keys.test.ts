import { afterEach, expect, test } from "bun:test";
import { newNodeKey, type NodeKey } from "../../src/node-key.ts";
import { MemberKeys } from "../../src/transport/member-keys.ts";
import { until } from "../node/cluster-processes.ts";
import { tlsOf } from "./certificates.ts";
import { startNode, type LoggedMember } from "./http2-nodes.ts";

const secret = "0123456789abcdef";
const [one, two, thief] = [newNodeKey(), newNodeKey(), newNodeKey()];
const started: LoggedMember[] = [];
afterEach(() => Promise.all(started.splice(0).map(({ transport }) => transport.close())));

const node: typeof startNode = async (nodeId, options) => {
  const member = await startNode(nodeId, options);
  started.push(member);
  return member;
};
const peer = ({ nodeId, transport }: LoggedMember, { publicKey: key }: NodeKey) => ({
  nodeId,
  ...transport.address,
  key,
  keySince: 1,
});
const isUp = ({ transport }: LoggedMember) => transport.links()[0].connected;

/** What a node hears that calls `to` as node `nodeId`. */
async function refusalFor(
  nodeId: number,
  to: ReturnType<typeof peer>,
  options: Parameters<typeof node>[1],
) {
  const { promise, resolve } = Promise.withResolvers<string>();
  const caller = await node(nodeId, { ...options, onRefused: (_, why) => resolve(why.message) });
  caller.transport.setPeers([to]);
  return await promise;
}

for (const [what, shared] of [
  ["the secret", { secret }],
  ["a certificate", { tls: tlsOf("cluster") }],
] as const)
  test(`${what} opens no lane, and the real member stays connected`, async () => {
    const [a, b] = [await node(1, { ...shared, key: one }), await node(2, { ...shared, key: two })];
    a.transport.setPeers([peer(b, two)]);
    b.transport.setPeers([peer(a, one)]);
    await until("both", async () => isUp(a) && isUp(b));
    for (const key of [thief, null, { ...thief, publicKey: two.publicKey }])
      expect(await refusalFor(2, peer(a, one), { ...shared, key })).toContain("key of node 2");
    expect(await refusalFor(9, peer(a, one), { ...shared, key: thief })).toContain("not known");
    expect(b.transport.metrics()["lanes_broken"]).toBe(0);
  }, 30_000);

test("who answers at a member's address must have its key", async () => {
  const impostor = await node(1, { secret, key: thief });
  expect(await refusalFor(2, peer(impostor, one), { secret, key: two })).toContain("key of node 1");
}, 30_000);

test("members need no common secret; a key opens nothing once its node is gone", async () => {
  const [a, b] = [
    await node(1, { secret, key: one }),
    await node(2, { secret: `${secret}!`, key: two }),
  ];
  a.transport.setPeers([peer(b, two)]);
  b.transport.setPeers([peer(a, one)]);
  await until("both", async () => isUp(a) && isUp(b));
  a.transport.setPeers([]);
  expect(await refusalFor(2, peer(a, one), { secret, key: two })).toContain("not known");
  expect(a.transport.metrics()["lanes_inbound"]).toBe(0);
}, 30_000);

test("a member whose row has no key yet is known by the secret", async () => {
  const [a, b] = [await node(1, { secret, key: one }), await node(2, { secret })];
  a.transport.setPeers([{ nodeId: 2, ...b.transport.address }]);
  b.transport.setPeers([peer(a, one)]);
  await until("both", async () => isUp(a) && isUp(b));
  expect(await refusalFor(2, peer(a, one), { key: thief })).toContain("secret");
}, 30_000);

test.each([
  ["withdrawn", (members: MemberKeys) => members.withdraw(2)],
  ["followed by another", (members: MemberKeys) => members.accept(2, newNodeKey().publicKey)],
])(
  "the lanes of an accepted key end when it is %s",
  async (_, end) => {
    const members = new MemberKeys();
    const a = await node(1, { secret, key: one, members });
    const b = await node(2, { secret, key: thief });
    members.accept(2, thief.publicKey);
    a.transport.setPeers([peer(b, two)]);
    b.transport.setPeers([peer(a, one)]);
    await until("both", async () => isUp(a) && isUp(b));
    members.accept(2, thief.publicKey);
    expect(isUp(a)).toBe(true);
    end(members);
    expect(a.transport.metrics()).toMatchObject({ lanes_inbound: 0, links_connected: 0 });
    members.accept(2, thief.publicKey);
    await until("both again", async () => isUp(a) && isUp(b));
  },
  30_000,
);

test("an older key does not replace a newer one", () => {
  const keys = new MemberKeys();
  const set = (key: string, keySince: number) =>
    keys.set([{ nodeId: 2, host: "h", port: 1, key, keySince }]);
  expect([set("a", 1), set("b", 2), set("a", 1)]).toEqual([[], [2], []]);
  expect([keys.ownerOf("a"), keys.ownerOf("b"), keys.ownerOf(null)]).toEqual([null, 2, null]);
});
