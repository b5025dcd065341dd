// Finding the members again when so many addresses have changed that no majority is left to write the new ones down.
//
//   hears no leader --"I am here now"--> wherever --join leads, and the peers that it knows
//                   <--"so am I, and these are the ones that I reach"--
//   misses a member: likewise, but seldom, and of its peers to that one alone
//
// Promise: needs no quorum, and compares no clocks. What is heard so is a hint (cluster/peer-list.ts): whoever is at that address
// must still prove the member's key. A process whose node has moved on to another machine hears no leader either, and the answer
// tells it so (replaced-machine.ts). Left to others: the metadata, once there is a leader (cluster/register-node.ts).

import { addressText } from "../address.ts";
import type { NodeState } from "../cluster/cluster-state.ts";
import { peersIn, type PeerList } from "../cluster/peer-list.ts";
import type { Fault } from "../errors.ts";
import { sleep } from "../world.ts";
import { isElsewhere, type AddressChange, type Telling } from "./address-change.ts";
import type { PeerPlace } from "./joining.ts";

const pauseMs = 3_000;
/** Between two tries to confirm the registration. */
const confirmMs = 250;
/** A node that has a leader looks for missing members only each so many turns: their own --join may lead nowhere, and all
 *  addresses that they know may have changed while they were down. */
const turnsAtRest = 5;

export interface PeerSearch extends Pick<Telling, "world" | "network" | "news" | "key"> {
  readonly list: PeerList;
  readonly isLost: () => boolean;
  /** By its heartbeats. A connection to it says nothing: it may be calling an old address of this node. */
  readonly hears: (nodeId: number) => boolean;
  readonly isClosed: () => boolean;
  /** See confirmRegistration(). */
  readonly confirm: () => Promise<number | undefined>;
  /** This node's, by the metadata here. */
  readonly row: () => NodeState | undefined;
  /** Why peers do not take this process's connections. */
  readonly refusals: ReadonlyMap<number, Fault>;
  /** Anybody may have given the answer. */
  readonly onAnswer: (question: AddressChange, answer: unknown) => void;
}

type Registration = Pick<AddressChange, "registeredAt">;

/** For as long as the node runs. Never rejects. */
export async function searchPeers(search: PeerSearch): Promise<void> {
  const { world, network, news, key, list, isLost, hears, isClosed } = search;
  let confirmed: Registration | null = null;
  void untilRegistered(search).then((registration) => (confirmed = registration));
  /** An old address may take seconds to fail: nobody waits for it, and it is not asked twice at once. */
  const busy = new Set([addressText(news.moved.peer)]);
  const ask = async ({ host, port }: PeerPlace): Promise<void> => {
    const address = addressText({ host, port });
    if (busy.has(address) || isClosed()) return;
    busy.add(address);
    const question = { ...news, ...(confirmed ?? presumedRegistration(search)), searches: true };
    const answer = await network.join({ host, port }, question, key).catch(() => null);
    busy.delete(address);
    search.onAnswer(question, answer);
    list.hint(peersIn(answer));
  };
  for (let turn = 1; ; turn += 1) {
    await sleep(world, pauseMs);
    if (isClosed()) return;
    const others = list.peers.filter(({ nodeId }) => nodeId !== news.moved.nodeId);
    const missing = isLost() ? others : others.filter(({ nodeId }) => !hears(nodeId));
    const isDue = isLost() || (turn % turnsAtRest === 0 && missing.length > 0);
    // The metadata's only voter has a leader also where nobody knows its address.
    if (isDue || missing.length === others.length) for (const peer of missing) void ask(peer);
    if (!isDue) continue;
    for (const place of (await network.discover?.()) ?? []) void ask(place);
  }
}

/** A process that stood still from its first seconds on has confirmed nothing, and never will. Once a peer has let in another
 *  in its place, the row that it knows is good enough. */
function presumedRegistration({ row, refusals, news }: PeerSearch): Registration {
  const known = row();
  if (known === undefined || isElsewhere(known, news.moved)) return {};
  const hasRival = [...refusals.values()].some(
    ({ code }) => code === "replaced_process" || code === "precondition_failed",
  );
  return hasRival ? { registeredAt: known.registeredAt } : {};
}

/** Before that, a row that names another machine may be from before this one: the node may just have moved here. */
async function untilRegistered(search: PeerSearch): Promise<Registration> {
  while (!search.isClosed()) {
    const registeredAt = search.isLost() ? undefined : await search.confirm();
    if (registeredAt !== undefined) return { registeredAt };
    await sleep(search.world, confirmMs);
  }
  return {};
}
