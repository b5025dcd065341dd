// The body of an answer that fetch() gave, in memory that is in proportion to its bytes.

import { appendPiece, joinBytes } from "./join.ts";

/** Owned. Rejects beyond `bytesMax`. Deno hands out each chunk as it was sent, be it a single byte. */
export async function bodyOf(
  { body }: Response,
  bytesMax: number,
  onChunk?: (at: number, length: number) => void,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body ?? []) {
    onChunk?.(bytes, chunk.length);
    bytes += chunk.length;
    if (bytes > bytesMax) throw new Error(`the answer has more than ${bytesMax} bytes`);
    appendPiece(chunks, chunk);
  }
  return joinBytes(chunks);
}
