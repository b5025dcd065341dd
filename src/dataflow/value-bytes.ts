// Values of state as bytes, for the changelog, the state file and repartition topics: MessagePack.
//
// Promise: plain data comes back as it went in: undefined, null, booleans, numbers, bigint, strings, Uint8Array, Date, and
// arrays, objects, Maps and Sets of them. An instance of a class comes back as a plain object, unless msgpackr's
// `addExtension` knows the class. Each value stands alone: a compacted changelog may have lost any other.

import { Packr } from "msgpackr";

const packr = new Packr({ moreTypes: true, useBigIntExtension: true, copyBuffers: true });

/** Owned by the caller. */
export const packValue = (value: unknown): Uint8Array => packr.pack(value);

/** `bytes` are borrowed. */
export const unpackValue = (bytes: Uint8Array): unknown => packr.unpack(bytes);
