// Buffers that grow at their end.

/** The bytes themselves if they are `wanted` long or longer; else a copy that is, and at least twice as long as they are. */
export function grown(bytes: Uint8Array<ArrayBuffer>, wanted: number): Uint8Array<ArrayBuffer> {
  if (wanted <= bytes.length) return bytes;
  const larger = new Uint8Array(Math.max(2 * bytes.length, wanted));
  larger.set(bytes);
  return larger;
}
