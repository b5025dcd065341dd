// Finding the members again when so many addresses have changed that no majority is left to write the new ones down.
//
//   hears no leader --"I am here now"--> wherever --join leads, and the peers that it knows
//                   <--"so am I, and these are the ones that I reach"--
//
// Promise: needs no quorum, and compares no clocks. What is heard so is a hint (cluster/peer-list.ts): whoever is at that address
// must still prove the member's key. Left to others: the metadata, once there is a leader (cluster/register-node.ts).

import { addressText } from "../address.ts";
import { peersIn, type PeerList } from "../cluster/peer-list.ts";
import { sleep } from "../world.ts";
import type { Telling } from "./address-change.ts";
import type { PeerPlace } from "./joining.ts";

const pauseMs = 3_000;
/** A node that has a leader looks for missing members only each so many turns: their own --join may lead nowhere. */
const turnsAtRest = 5;

export interface PeerSearch extends Pick<Telling, "world" | "network" | "news" | "key"> {
  readonly list: PeerList;
  readonly isLost: () => boolean;
  readonly isClosed: () => boolean;
}

/** For as long as the node runs. Never rejects. */
export async function searchPeers({
  world,
  network,
  news,
  key,
  list,
  isLost,
  isClosed,
}: PeerSearch): Promise<void> {
  /** An old address may take seconds to fail: nobody waits for it, and it is not asked twice at once. */
  const busy = new Set([addressText(news.moved.peer)]);
  const ask = async ({ host, port }: PeerPlace): Promise<void> => {
    const address = addressText({ host, port });
    if (busy.has(address) || isClosed()) return;
    busy.add(address);
    const answer = await network
      .join({ host, port }, { ...news, searches: true }, key)
      .catch(() => null);
    busy.delete(address);
    list.hint(peersIn(answer));
  };
  for (let turn = 1; ; turn += 1) {
    await sleep(world, pauseMs);
    if (isClosed()) return;
    if (isLost()) for (const peer of list.peers) void ask(peer);
    else if (turn % turnsAtRest !== 0 || list.reachesAll) continue;
    for (const place of (await network.discover?.()) ?? []) void ask(place);
  }
}
