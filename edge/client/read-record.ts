// A record as it was read: bytes, text or JSON, whichever is asked for.
//
// Promise: `value` is what was written, byte for byte; text that came as text is turned into bytes only when asked for.

import { fromBase64 } from "./base64.ts";
import type { HeaderValue } from "./new-record.ts";

/** How a record travels in answers and events. */
export interface RecordJson {
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key?: string | null;
  readonly keyBase64?: string | null;
  readonly value?: string | null;
  readonly valueBase64?: string | null;
  /** With `schema: true`: by which schema it was decoded, or why it was not. */
  readonly keySchemaId?: number;
  readonly valueSchemaId?: number;
  readonly keyError?: string;
  readonly valueError?: string;
  readonly headers: readonly (readonly [string, string | null | { readonly base64: string }])[];
}

export class ReadRecord {
  declare readonly partition: number;
  declare readonly offset: number;
  /** ms since the Unix epoch; -1: the record has none. */
  declare readonly timestamp: number;
  /** Text, or bytes that came in base64, or null. */
  declare readonly key: string | Uint8Array | null;
  /** Owned by the caller; null is a tombstone. */
  declare readonly value: Uint8Array | null;
  /** In the order written; a name may come twice. */
  declare readonly headers: readonly (readonly [string, HeaderValue])[];
  readonly #json: RecordJson;

  constructor(json: RecordJson) {
    this.partition = json.partition;
    this.offset = json.offset;
    this.timestamp = json.timestamp;
    this.key = json.key ?? bytesOf(json.keyBase64);
    this.headers = json.headers.map(([name, value]) => {
      return [name, value === null || typeof value === "string" ? value : fromBase64(value.base64)];
    });
    this.#json = json;
    Object.defineProperty(this, "value", lazyValue);
  }

  /** As the node tells it: `value` or `valueBase64`, and so on. What `JSON.stringify()` takes. */
  toJSON(): RecordJson {
    return this.#json;
  }

  /** null is a tombstone. Throws TypeError when the bytes are no UTF-8, or could not be decoded by their schema. */
  text(): string | null {
    const { value, valueBase64, valueError } = this.#json;
    if (valueError) throw new TypeError(valueError);
    if (typeof value === "string") return value;
    const bytes = bytesOf(valueBase64);
    return bytes && new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  }

  /** The value parsed; null also for a tombstone. Throws SyntaxError when it is no JSON. `T` is the caller's word. */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- a cast at the call is what is wanted
  json<T = unknown>(): T {
    // Trimming drops a byte order mark.
    return JSON.parse(this.text()?.trim() ?? "null") as T;
  }
}

/** On each record, not on the prototype, where `{ ...record }` would leave it out. */
const lazyValue = {
  enumerable: true,
  get(this: ReadRecord): Uint8Array | null {
    const { value, valueBase64 } = this.toJSON();
    return typeof value === "string" ? new TextEncoder().encode(value) : bytesOf(valueBase64);
  },
};

function bytesOf(base64: string | null | undefined): Uint8Array | null {
  return typeof base64 === "string" ? fromBase64(base64) : null;
}
