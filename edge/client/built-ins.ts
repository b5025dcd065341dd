// Dates, errors and bytes, known by their tags. `instanceof` misses those of another realm: Node's own under Jest, an iframe's.

const is = (tag: RegExp, value: unknown): boolean => tag.test({}.toString.call(value));

export const isDate = (value: unknown): value is Date => is(/ Date]/, value);

export const isError = (value: unknown): boolean => value instanceof Error || is(/ Error]/, value);

/** Borrowed; null when it is none. Numbers of several bytes are none: their order is the machine's. */
export function bytesOf(value: unknown): Uint8Array | null {
  if (is(/ ArrayBuffer]/, value)) return new Uint8Array(value as ArrayBuffer);
  const single = ArrayBuffer.isView(value) && is(/Uint8|DataView/, value);
  return single ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength) : null;
}
