// Takes a body that comes in chunks apart (RFC 9112 section 7.1), however it is cut on its way.
//
//   size in hex [;extension] CRLF  that many bytes CRLF  ...  0 CRLF  [trailer lines] CRLF
//
// Promise: the sizes and line ends are held to the letter, but for blanks behind a size, which some devices pad; a size line and all trailers have 4 KB at the most; trailers are
// passed over. Bytes are given out as views of what came in.

import { joinBytes } from "../../src/bytes/join.ts";

const lineBytesMax = 4_096;
/** Size lines and line ends that one call reads: under half a millisecond. */
const framingBytesMax = 4_096;
const none = new Uint8Array(0);

type Stage = "size" | "data" | "data end" | "trailers" | "over";

export class ChunkedDecoder {
  #stage: Stage = "size";
  /** Of a line that is not whole. A text that was put together letter by letter would take 30 bytes for each. */
  #begun: Uint8Array = none;
  #trailerBytes = 0;
  #left = 0;

  get isOver(): boolean {
    return this.#stage === "over";
  }

  /** Gives the data within `bytes` to `give`. Returns how many bytes it has read, -1 if they are malformed. It stops at
   *  the end of the body, and after `framingBytesMax`: call it again with the rest. */
  take(bytes: Uint8Array, give: (data: Uint8Array) => void): number {
    let at = 0;
    let framingBytes = 0;
    while (at < bytes.length && framingBytes < framingBytesMax && this.#stage !== "over") {
      if (this.#stage === "data") {
        const data = bytes.subarray(at, at + this.#left);
        at += data.length;
        this.#left -= data.length;
        give(data);
        if (this.#left === 0) this.#stage = "data end";
        continue;
      }
      const end = bytes.indexOf(0x0a, at);
      const stop = end < 0 ? bytes.length : end + 1;
      if (this.#begun.length + stop - at > lineBytesMax) return -1;
      if (end < 0) {
        this.#begun = joinBytes([this.#begun, bytes.subarray(at)]);
        return stop;
      }
      let line = "";
      for (const byte of this.#begun) line += String.fromCharCode(byte);
      for (let i = at; i < stop; i++) line += String.fromCharCode(bytes[i]);
      this.#begun = none;
      framingBytes += stop - at;
      at = stop;
      if (!line.endsWith("\r\n") || !this.#understand(line.slice(0, -2))) return -1;
    }
    return at;
  }

  #understand(line: string): boolean {
    if (this.#stage === "data end") {
      this.#stage = "size";
      return line === "";
    }
    if (this.#stage === "trailers") {
      this.#trailerBytes += line.length;
      if (line === "") this.#stage = "over";
      return this.#trailerBytes <= lineBytesMax;
    }
    const size = /^([\da-f]{1,12})[ \t]*(?:;.*)?$/i.exec(line)?.[1];
    if (size === undefined) return false;
    this.#left = parseInt(size, 16);
    this.#stage = this.#left === 0 ? "trailers" : "data";
    return true;
  }
}
