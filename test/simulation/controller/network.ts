// The network in memory, with the handshake of the real one: nodes of different clusters, or of different recoveries of one,
// do not connect, and neither does a node that was removed, that is called at an address where it is no longer,
// or that the callee does not know.

import { Fault } from "../../../src/errors.ts";
import type { PeerNetwork, PeerSelf } from "../../../src/node/peering.ts";
import { Dismissal } from "../../../src/transport/dismissal.ts";
import { MemoryNetwork } from "../../../src/transport/memory-network.ts";
import type { Peer } from "../../../src/transport/transport.ts";
import type { ProcessWorld } from "../../world/virtual-time.ts";

interface Listener {
  readonly self: PeerSelf;
  readonly world: ProcessWorld;
  readonly port: number;
  peers: readonly Peer[];
}

const proven = { key: null, unproven: null };
const joinMsMax = 15_000;

const knows = ({ peers }: Listener, nodeId: number): boolean =>
  peers.some((peer) => peer.nodeId === nodeId);

export class Network extends MemoryNetwork {
  /** The addresses to which --join leads. */
  published: readonly number[] = [];
  /** By node id. */
  readonly #listeners = new Map<number, Listener>();

  /** What the process at that port is started with. */
  forProcess(port: number, world: ProcessWorld, region: string | null): PeerNetwork {
    return {
      callMsMax: region === null ? 500 : 2_500,
      transport: (self) => {
        if (!world.alive) throw new Fault("shutting_down", "The process was killed");
        const listener: Listener = { self, world, port, peers: [] };
        this.#listeners.set(self.identity.nodeId, listener);
        this.locate(self.identity.nodeId, region);
        const transport = this.transport(self.identity.nodeId);
        const setPeers = transport.setPeers.bind(transport);
        transport.setPeers = (peers) => {
          const isNews = peers.some(({ nodeId }) => !knows(listener, nodeId));
          self.members.set(peers);
          setPeers((listener.peers = peers));
          // Those that were refused try again.
          if (isNews) this.after(0, () => this.changed());
        };
        return transport;
      },
      discover: () => Promise.resolve(this.published.map((one) => ({ host: "memory", port: one }))),
      join: (place, request) => this.#join(world, place.port, request),
    };
  }

  override canConnect(from: number, to: number): boolean {
    if (!super.canConnect(from, to)) return false;
    // A start that was killed at once still gets as far as its transport.
    if (![from, to].every((nodeId) => this.#listeners.get(nodeId)!.world.alive)) return false;
    const caller = this.#listeners.get(from)!;
    const { clusterId } = caller.self.identity;
    const callee = this.#listeners.get(to)!;
    const { self, world, port } = callee;
    if (caller.peers.some((peer) => peer.nodeId === to && peer.port !== port)) return false;
    const isStranger = clusterId !== self.identity.clusterId;
    if (!isStranger && self.admit(from) === null) {
      if (knows(callee, from)) return true;
      const members = { key: "unknown", nodeId: from };
      const why = new Fault("peer_authentication_failed", "Not known", { members });
      world.act(() => self.onUnknown(from, ""));
      caller.world.act(() => caller.self.onRefused(to, why));
      return false;
    }
    world.act(() => {
      if (isStranger && !self.onStranger({ from, to, clusterId, asker: proven })) return;
      caller.world.act(() => caller.self.onRefused(to, new Dismissal("policy_violation", "Gone")));
    });
    return false;
  }

  #join(asker: ProcessWorld, port: number, request: unknown): Promise<unknown> {
    const to = [...this.#listeners.values()].find((one) => one.port === port && one.world.alive);
    return new Promise((resolve, reject) => {
      const fail = () => reject(new Fault("node_unreachable", `No answer from port ${port}`));
      asker.setTimer(to === undefined ? 1 : joinMsMax, fail);
      void to?.self.onJoin(request, proven).then((answer) => asker.act(() => resolve(answer)));
    });
  }
}
