// Frees large buffers without the collector.
//
// Why: each read of a socket is a new buffer, and callers can send a gigabyte a second. Left to the collector, that garbage
// either fills the process or has it stop for a full collection several times a second.

/** Smaller arrays may be cut from a pool of the runtime, and are not worth a call. */
const freedBytesMin = 32_768;

/** Frees the memory of owned bytes now: they and all views of them are empty afterwards. Does nothing for bytes that are
 *  few, shared, or only a part of their buffer. */
export function freeBytes(bytes: Uint8Array): void {
  if (bytes.length < freedBytesMin) return;
  const { buffer } = bytes;
  if (buffer instanceof ArrayBuffer && buffer.byteLength === bytes.length) buffer.transfer(0);
}
