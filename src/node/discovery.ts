// Where the URLs of --join lead now. A host may be a DNS name with an address for each node (myapp.internal, a headless service).
//
// Each address is asked for its peer port. A door with TLS may have no certificate for its bare address, so one that does not
// answer is taken to have the same peer port as this node. Left to others: who is there (peer-search.ts).

import { lookup } from "node:dns/promises";
import { limits } from "../limits.ts";
import { peerPortAt, type Joining, type PeerPlace } from "./joining.ts";

/** Never rejects. */
export async function discover(joining: Joining, peerPort: number): Promise<readonly PeerPlace[]> {
  const behind = async (url: string): Promise<readonly PeerPlace[]> => {
    const addresses = await lookup(new URL(url).hostname, { all: true }).catch(() => []);
    const each = addresses.slice(0, limits.nodesMax).map(async ({ address, family }) => {
      const direct = new URL(url);
      direct.hostname = family === 6 ? `[${address}]` : address;
      return (await peerPortAt(joining, direct.href)).at(0) ?? { host: address, port: peerPort };
    });
    return (await Promise.all([peerPortAt(joining, url), Promise.all(each)])).flat();
  };
  return (await Promise.all(joining.urls.map(behind))).flat();
}
