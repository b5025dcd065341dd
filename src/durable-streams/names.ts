// How the protocol names things: the paths of streams and their topics, patterns of paths, offsets, content types.

import { createHash } from "node:crypto";
import { streamLimits } from "./limits.ts";
import { invalid } from "./rejection.ts";

/** The path, or a Rejection is thrown. Below the root of streams, not percent-encoded. */
export function checkedPath(path: unknown): string {
  const { pathCharsMax } = streamLimits;
  if (typeof path !== "string" || !/^\P{C}+$/u.test(path) || path.length > pathCharsMax)
    throw invalid(`A path must have 1 to ${pathCharsMax} characters, none a control character`);
  if (path.split("/")[0] === "__ds") throw invalid("Paths below __ds are not for streams");
  return path;
}

/** "chat/room-1" lies in the topic "chat.room-1". A path that no topic's name can spell keeps its beginning, so that an ACL
 *  for a prefix holds, and ends in a hash. */
export function topicOf(path: string): string {
  const name = path.slice(0, 200).replaceAll("/", ".");
  if (path.length <= 200 && /^(?!_)[\w-]+(?:\/[\w-]+)*$/.test(path)) return name;
  const hash = createHash("sha256").update(path).digest("hex").slice(0, 16);
  return `${name.replaceAll(/[^\w.-]/g, "-")}-${hash}`;
}

/** `*` stands for one segment, `**` for any number of them. Empty ones do not count, as at the protocol's own server.
 *  Cost: the product of both counts of segments, at worst. */
export function matches(pattern: string, path: string): boolean {
  const [parts, segments] = [segmentsOf(pattern), segmentsOf(path)];
  // Behind the last `**` that was met, and the segment at which what follows it is being tried.
  let [again, tried] = [-1, 0];
  let part = 0;
  for (let at = 0; at < segments.length;) {
    if (parts[part] === "**") [again, tried] = [++part, at];
    else if (parts[part] === "*" || parts[part] === segments[at]) [part, at] = [part + 1, at + 1];
    else if (again < 0) return false;
    else [part, at] = [again, ++tried];
  }
  return parts.slice(part).every((rest) => rest === "**");
}

const segmentsOf = (path: string): string[] => path.split("/").filter((one) => one !== "");

/** The paths that a subscription names, or a Rejection is thrown. */
export function checkedNamed(paths: readonly string[]): readonly string[] {
  const { namedStreamsMax, namedCharsMax } = streamLimits;
  if (paths.length <= namedStreamsMax && paths.join("").length <= namedCharsMax) return paths;
  throw invalid(
    `A subscription may name ${namedStreamsMax} streams, in ${namedCharsMax} characters together`,
  );
}

/** An offset is the count of records before it. Clients take the form of the protocol's own server for granted. */
export const offsetText = (offset: number): string =>
  `0000000000000000_${String(offset).padStart(16, "0")}`;

/** Throws a Rejection for what offsetText() did not make. */
export function parseOffset(text: unknown): number {
  const digits = typeof text === "string" ? /^0{16}_(\d{16})$/.exec(text)?.[1] : undefined;
  if (digits === undefined) throw invalid("An offset must be one that the stream has given out");
  return Number(digits);
}

/** Without parameters, in lower case. */
export const mediaTypeOf = (contentType: string): string =>
  contentType.split(";")[0].trim().toLowerCase();

/** Such a stream has messages; any other has bytes. */
export const isJsonType = (contentType: string): boolean =>
  mediaTypeOf(contentType) === "application/json";
