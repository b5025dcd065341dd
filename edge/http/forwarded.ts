// Requests that come through a reverse proxy: who the caller is, and whether it used TLS.
//
// Promise: `Forwarded` (RFC 7239) and `X-Forwarded-For` count only on connections from a named proxy, and are read from
// the right: the caller can write what stands further left. A proxy that sets one of them may pass the other on from the
// caller, so a request in which they differ is refused.

import { BlockList, isIP } from "node:net";
import { ownText } from "../../src/bytes/unicode.ts";
import { networkOf } from "../../src/hosts.ts";
import { changed } from "./changed-request.ts";
import type { Answering, HttpAnswer, HttpRequest } from "./message.ts";

type Answer = (request: HttpRequest) => Answering;

/** `proxies`: IP addresses or networks, "10.0.0.0/24". */
export function behindProxies(proxies: readonly string[], answer: Answer): Answer {
  const list = new BlockList();
  for (const [address, bits] of proxies.map((proxy) => proxy.split("/")))
    if (bits === undefined) list.addAddress(address, familyOf(address));
    else list.addSubnet(address, Number(bits), familyOf(address));
  const isProxy = (address: string) =>
    isIP(address) !== 0 && list.check(address, familyOf(address));
  const callerIn = (hops: readonly string[] = []) =>
    hops.findLast((hop) => !isProxy(hop)) ?? hops.at(0);
  return (request) => {
    if (!isProxy(addressIn(request.ip))) return answer(request);
    const { headers } = request;
    const elements = headers["forwarded"]?.split(",");
    const standard = callerIn(elements?.map((one) => addressIn(parameterIn(one, "for") ?? "")));
    const usual = callerIn(headers["x-forwarded-for"]?.split(",").map(addressIn));
    if (standard !== undefined && usual !== undefined && standard !== usual) return ambiguous;
    const protocols = [parameterIn(elements?.at(-1) ?? "", "proto"), headers["x-forwarded-proto"]];
    const ip = ownText(standard ?? usual ?? request.ip);
    const isPlain = protocols.some((one = "") => /^(http|ws)\b/i.test(one));
    // A certificate on this connection is the proxy's, and an earlier login on it may be another caller's.
    const secured = isPlain ? undefined : { subject: null };
    return answer(changed(request, { ip, address: networkOf(ip), secured, isLoggedIn: false }));
  };
}

const ambiguous: HttpAnswer = {
  status: 400,
  headers: { "content-type": "text/plain" },
  body: "Forwarded and X-Forwarded-For name different callers\n",
};

const familyOf = (address: string) => (address.includes(":") ? "ipv6" : "ipv4");

function parameterIn(element: string, name: string): string | undefined {
  const pairs = element
    .toLowerCase()
    .split(";")
    .map((pair) => pair.trim().split("="));
  return pairs.find(([key]) => key === name)?.[1]?.replaceAll('"', "");
}

/** Without brackets, port and the prefix of a mapped IPv4 address; "unknown" for what is no address. */
function addressIn(hop: string): string {
  const bare = hop
    .trim()
    .replace(/^\[([^\]]*)\](?::\d+)?$|^([\d.]+):\d+$/, "$1$2")
    .replace(/^::ffff:(?=\d+\.)/i, "");
  return isIP(bare) === 0 ? "unknown" : bare.toLowerCase();
}
