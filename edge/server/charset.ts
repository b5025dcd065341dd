// Text and JSON bodies in another charset than UTF-8, converted to UTF-8.
//
// Apache HttpClient and Spring send ISO-8859-1 by default, and Windows PowerShell writes files as UTF-16.
// Promise: nothing is guessed. A body is converted only if a byte order mark or `charset=` names its charset.

import { Buffer, isUtf8 } from "node:buffer";
import { freeBytes } from "../../src/bytes/free.ts";
import { encodeUtf8, utf16Of } from "../../src/bytes/unicode.ts";

/** A body is converted in one step and can triple in size. */
const bytesMax = 2 * 1_048_576;

/** `body` as UTF-8. Returns it unchanged if it is UTF-8 already, or cannot be converted: callers still validate. */
export function asUtf8(body: Uint8Array, contentType = ""): Uint8Array {
  const charset = utf16Of(body) ?? charsetOf(contentType);
  if (charset === undefined || body.length > bytesMax) return body;
  // Many clients send UTF-8 under their library's default label.
  if (isUtf8(body) && !/^utf-16/i.test(charset)) return body;
  try {
    return encodeUtf8(new TextDecoder(charset, { fatal: true }).decode(body));
  } catch {
    return body;
  }
}

/** Changes a body on its way to being cut into lines. */
export interface ChunkConverter {
  /** The chunk is used up; the answer is owned, and may be empty. */
  convert(chunk: Uint8Array): Uint8Array;
  /** What was held back. */
  end(): Uint8Array;
}

/** The chunks of a body in UTF-16 as UTF-8, so that it can be cut at its line feeds; half a character becomes U+FFFD. Other
 *  bodies pass unchanged. */
export class Utf16Chunks implements ChunkConverter {
  readonly #named: string | null;
  /** undefined: fewer bytes have come than a byte order mark has. null: it is not UTF-16. */
  #decoder: TextDecoder | null | undefined;
  #begun: Uint8Array = noBytes;

  constructor(contentType = "") {
    const charset = charsetOf(contentType) ?? "";
    this.#named = /^utf-16(?:[bl]e)?$/i.test(charset) ? charset : null;
  }

  convert(chunk: Uint8Array): Uint8Array {
    const bytes = this.#begun.length === 0 ? chunk : Buffer.concat([this.#begun, chunk]);
    if (this.#decoder === undefined) {
      this.#begun = bytes.length < 2 ? bytes : noBytes;
      if (bytes.length < 2) return noBytes;
      const charset = utf16Of(bytes) ?? this.#named;
      this.#decoder = charset === null ? null : new TextDecoder(charset);
    }
    if (this.#decoder === null) return bytes;
    const text = this.#decoder.decode(bytes, { stream: true });
    freeBytes(bytes);
    return encodeUtf8(text);
  }

  end(): Uint8Array {
    return this.#decoder ? encodeUtf8(this.#decoder.decode()) : this.#begun;
  }
}

const noBytes = new Uint8Array(0);

const charsetOf = (contentType: string): string | undefined =>
  /;\s?charset="?([\w-]{1,40})/i.exec(contentType)?.[1];
