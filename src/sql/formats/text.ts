// Records that are UTF-8. Bytes that are none become U+FFFD, as in Kafka's StringDeserializer.

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

export const textOfBytes = (bytes: Uint8Array): string => decoder.decode(bytes);

/** Owned. */
export const bytesOfText = (text: string): Uint8Array => encoder.encode(text);
