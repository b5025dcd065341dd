// IP addresses in one spelling, so that an ACL or a limit cannot be passed by another.

import { isIPv6 } from "node:net";

/** IPv6 as RFC 5952 writes it, without a zone; an IPv4-mapped address as IPv4; any other text as it is. */
export function canonicalHost(host: string): string {
  if (!isIPv6(host)) return host;
  const text = new URL(`http://[${host.split("%")[0]}]`).hostname.slice(1, -1);
  const mapped = /^::ffff:([\da-f]+):([\da-f]+)$/.exec(text);
  if (mapped === null) return text;
  const words = mapped.slice(1).map((word) => parseInt(word, 16));
  return words.flatMap((word) => [word >> 8, word & 0xff]).join(".");
}

/** A URL's hostname as sockets take it. */
export const unbracketed = (hostname: string): string => hostname.replaceAll(/^\[|\]$/g, "");

/** What one subscriber has: an IPv4 address, or a /64 of IPv6. */
export function networkOf(host: string): string {
  const text = canonicalHost(host);
  if (!isIPv6(text)) return text;
  const [head, tail = []] = text.split("::").map((part) => (part === "" ? [] : part.split(":")));
  const zeros = Array.from({ length: 8 - head.length - tail.length }, () => "0");
  return `${[...head, ...zeros, ...tail].slice(0, 4).join(":")}::/64`;
}
