// News of a member that is reached elsewhere: what counts as such, and for whom it is.

import { expect, test } from "bun:test";
import { ClusterState } from "../../src/cluster/cluster-state.ts";
import { Fault, refuse } from "../../src/errors.ts";
import { silentLog } from "../../src/node/logs.ts";
import {
  isAddressChange,
  addressChangeFault,
  announceAddress,
  type AddressChange,
} from "../../src/node/address-change.ts";
import type { PeerPlace } from "../../src/node/joining.ts";
import { searchPeers, type PeerSearch } from "../../src/node/peer-search.ts";
import { StillWorld } from "../world/virtual-world.ts";

const moved = { nodeId: 2, clusterId: "c-1", version: "1", peer: { host: "b", port: 2 } };

for (const [what, request] of [
  ["nothing", null],
  ["a wish to join", { requestId: "12345678", version: "1", peer: { host: "b", port: 2 } }],
  ["no object", { moved: "there" }],
  ["a node without a number", { moved: { ...moved, nodeId: "2" } }],
  ["a port that is none", { moved: { ...moved, peer: { host: "b", port: "2" } } }],
  ["a host that is none", { moved: { ...moved, peer: { host: 7, port: 2 } } }],
  ["a URL that is none", { moved: { ...moved, http: 7 } }],
] as const)
  test(`${what} is no such news`, () => {
    expect(isAddressChange(request)).toBe(false);
  });

test("the news of a member is taken; of a stranger, of one that was removed and of another cluster it is not", () => {
  const state = new ClusterState();
  state.apply({ kind: "formatCluster", clusterId: "c-1" }, 1);
  for (const nodeId of [1, 2]) state.apply({ kind: "registerNode", nodeId, version: "1" }, 2);
  const news: AddressChange = { moved };
  expect(isAddressChange(news)).toBe(true);
  expect(addressChangeFault(news, state)).toBeNull();
  const of = (more: object): AddressChange => ({ moved: { ...moved, ...more } });
  expect(addressChangeFault(of({ clusterId: "c-2" }), state)?.code).toBe("wrong_cluster");
  expect(addressChangeFault(of({ nodeId: 3 }), state)?.detail).toContain("it is no member");
  state.apply({ kind: "removeNode", nodeId: 2 }, 3);
  expect(addressChangeFault(news, state)?.members).toEqual({ nodeId: 2, removed: true });
});

test("a process that was registered is replaced by a later row of another machine, and by no other", () => {
  const state = new ClusterState();
  state.apply({ kind: "formatCluster", clusterId: "c-1" }, 1);
  const here = { ...moved, kernel: "boot-1" };
  const isReplacedBy = (row: object, time: number, news: object = { registeredAt: 10 }) => {
    state.apply({ kind: "registerNode", ...here, ...row }, time);
    return addressChangeFault({ moved: here, ...news }, state)?.members?.["replaced"] === true;
  };
  const elsewhere = { peer: { host: "d", port: 2 } };
  // The metadata of the member that is asked came back from an older copy.
  expect(isReplacedBy(elsewhere, 5)).toBe(false);
  expect(isReplacedBy({}, 20)).toBe(false);
  expect(isReplacedBy({ kernel: null }, 21)).toBe(false);
  expect(isReplacedBy({ kernel: "boot-2" }, 22)).toBe(true);
  expect(isReplacedBy(elsewhere, 23)).toBe(true);
  // It has just started, and may be the one that moved.
  expect(isReplacedBy(elsewhere, 24, {})).toBe(false);
});

test.each([
  ["replaced_process", "b", 10],
  ["precondition_failed", "b", 10],
  // No other process is in its place.
  ["peer_authentication_failed", "b", undefined],
  // It may be the one that has moved.
  ["precondition_failed", "d", undefined],
] as const)(
  "a process at b that never confirmed its row, refused with %s and registered at %s, asks as of %p",
  async (code, host, registeredAt) => {
    const state = new ClusterState();
    state.apply({ kind: "formatCluster", clusterId: "c-1" }, 1);
    state.apply({ kind: "registerNode", ...moved, peer: { host, port: 2 } }, 10);
    const world = new StillWorld();
    const asked = Promise.withResolvers<AddressChange>();
    const list = { peers: [{ nodeId: 1, host: "a", port: 1 }], hint: () => {} };
    void searchPeers({
      world,
      network: { transport: () => expect.unreachable(), join: () => Promise.resolve(null) },
      news: { moved },
      key: null,
      list: list as unknown as PeerSearch["list"],
      isLost: () => true,
      hears: () => false,
      isClosed: () => false,
      confirm: () => expect.unreachable(),
      row: () => state.nodes.get(2),
      refusals: new Map([[1, new Fault(code, "Refused")]]),
      onAnswer: asked.resolve,
    });
    world.advance(3_000);
    expect((await asked.promise).registeredAt).toBe(registeredAt);
  },
);

test("the peers are told in turn until a leader is heard, whatever they answer", async () => {
  const world = new StillWorld();
  const asked: PeerPlace[] = [];
  const answers = [
    () => {
      throw new Fault("node_unreachable", "Gone");
    },
    () => refuse("request_timed_out", "Nobody leads"),
    () => ({ ok: true }),
  ];
  const state = { over: false };
  const telling = announceAddress({
    key: null,
    world,
    log: silentLog,
    network: {
      transport: () => {
        throw new Error("Not to be opened");
      },
      async join(place) {
        asked.push(place);
        return answers[asked.length - 1]();
      },
    },
    news: { moved },
    peers: () => [
      { nodeId: 1, host: "a", port: 1 },
      { nodeId: 3, host: "c", port: 3 },
    ],
    isOver: () => asked.length === 3,
  }).finally(() => (state.over = true));
  while (!state.over) {
    await new Promise((resolve) => setImmediate(resolve));
    world.advance(500);
  }
  await telling;
  expect(asked.map(({ host }) => host)).toEqual(["a", "c", "a"]);
});

test("where a leader is heard nobody is asked", async () => {
  const world = new StillWorld();
  const network = {
    transport: () => {
      throw new Error("Not to be opened");
    },
    join: () => {
      throw new Error("Not to be asked");
    },
  };
  const peers = [{ nodeId: 1, host: "a", port: 1 }];
  const telling = announceAddress({
    key: null,
    world,
    log: silentLog,
    network,
    news: { moved },
    peers: () => peers,
    isOver: () => true,
  });
  world.advance(2_000);
  expect(await telling).toBeUndefined();
});
