// S2's names, and the topics that they stand for.
//
//   basin my-basin, stream chat/room-1      s2.my-basin.chat.room-1
//   basin my-basin, stream año 2026         s2.my-basin.a-o-2026--HASH

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import { s2Error } from "./errors.ts";

const streamBytesMax = 512;
/** With the basin and the hash it fits a topic's 249 characters. */
const readableCharsMax = 160;

/** What the topics of a basin's streams begin with; rights on the basin are rights on this name. Throws `invalid`. */
export function topicPrefixOf(basin: string): string {
  if (/^[a-z\d][a-z\d-]{6,46}[a-z\d]$/.test(basin)) return `s2.${basin}.`;
  throw s2Error("invalid", "A basin's name has 8 to 48 of a-z, 0-9 and -, and no - at either end");
}

/** No two streams have one topic, also where "." and "_" count as the same. Throws `invalid`. */
export function topicOf(basin: string, stream: string): string {
  if (/^\.{0,2}$/.test(stream) || Buffer.byteLength(stream) > streamBytesMax)
    throw s2Error(
      "invalid",
      `A stream's name has 1 to ${streamBytesMax} bytes, and is not . or ..`,
    );
  const readable = stream
    .slice(0, readableCharsMax)
    .replaceAll(/[^A-Za-z\d/-]/g, "-")
    .replaceAll("/", ".");
  const isExact = readable.replaceAll(".", "/") === stream && !stream.includes("--");
  const suffix = isExact ? "" : `--${hash("sha256", stream).slice(0, 32)}`;
  return topicPrefixOf(basin) + readable + suffix;
}
