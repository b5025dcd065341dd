// The Worker behind codec-port.ts. It keeps a codec for each schema that it was sent.

import { Buffer } from "node:buffer";
import { decodeUtf8 } from "../bytes/unicode.ts";
import { serveVerbs, Transferred } from "../journal/worker-port.ts";
import { schemaPrefixBytes } from "../records/schema-id.ts";
import { systemWorld } from "../world.ts";
import { avroCodec } from "./avro/codec.ts";
import { Mismatch, valueBytesMax, type Codec } from "./codec.ts";
import type { SchemaSource } from "./format.ts";
import { jsonCodec } from "./json-schema/codec.ts";
import { protobufCodec } from "./protobuf/codec.ts";
import { stoppable } from "./stoppable.ts";

export interface CodecSetup {
  /** After which the Worker is ended. */
  readonly jobMsMax: number;
  /** Shared: the index of the value that is being worked on. */
  readonly progress: Int32Array;
}

export interface Job {
  /** `source` only the first time. */
  readonly schemas: readonly {
    readonly id: number;
    readonly slot: number;
    readonly source?: SchemaSource;
  }[];
  /** Value i ends at ends[i] and has the schema schemas[uses[i]]. */
  readonly bytes: Uint8Array;
  readonly ends: Int32Array;
  readonly uses: Int32Array;
}

/** A Mismatch as plain data. */
export type Misfit = Pick<Mismatch, "message" | "path">;
/** JSON text, or why there is none. */
export type Decoded = string | Misfit;

/** A job ends behind the value with which it passes one of these. */
const sliceMs = 20;
const sliceBytes = 262_144;

const makers = { AVRO: avroCodec, JSON: jsonCodec, PROTOBUF: protobufCodec };
const codecs = new Map<number, () => Codec>();
let setup: CodecSetup;

const verbs = {
  ready: () => true,
  decode: (job: Job): Decoded[] =>
    slice(job, (codec, bytes) => {
      const json = codec.decode(bytes);
      return [json, json.length];
    }),
  /** The encoded values one behind another, and each one's size. */
  encode: (job: Job) => {
    let [out, at] = [Buffer.alloc(job.bytes.length), 0];
    const sizes = slice(job, (codec, bytes, id) => {
      const payload = codec.encode(decodeUtf8(bytes) ?? "");
      const size = schemaPrefixBytes + payload.length;
      if (at + size > out.length) out = Buffer.concat([out], 2 * at + size);
      out.writeInt32BE(id, at + 1);
      out.set(payload, at + schemaPrefixBytes);
      at += size;
      return [size, size];
    });
    const bytes = new Uint8Array(out.subarray(0, at));
    return new Transferred({ bytes, sizes }, [bytes.buffer]);
  },
};

export type CodecVerbs = typeof verbs;

serveVerbs((given: CodecSetup) => {
  setup = given;
  return stoppable(verbs, setup.jobMsMax);
});

function slice<T>(
  { schemas, bytes, ends, uses }: Job,
  work: (codec: Codec, bytes: Uint8Array, id: number) => [result: T, size: number],
): (T | Misfit)[] {
  for (const { slot, source } of schemas) {
    let codec: Codec | undefined;
    if (source !== undefined) codecs.set(slot, () => (codec ??= makers[source.type](source)));
  }
  const results: (T | Misfit)[] = [];
  const dueAt = systemWorld.monotonic() + sliceMs;
  for (let i = 0, made = 0; i < ends.length; i++) {
    const { id, slot } = schemas[uses[i]];
    Atomics.store(setup.progress, 0, i);
    try {
      const [result, size] = work(
        codecs.get(slot)!(),
        bytes.subarray(i === 0 ? 0 : ends[i - 1], ends[i]),
        id,
      );
      if (size > valueBytesMax) throw new Mismatch(`is longer than ${valueBytesMax} bytes`);
      results.push(result);
      made += size;
    } catch (thrown) {
      results.push(misfitOf(thrown as Error));
    }
    if (made > sliceBytes || systemWorld.monotonic() > dueAt) break;
  }
  return results;
}

/** Libraries throw plain errors at damaged data, and at schemas that they cannot compile. */
function misfitOf(error: Error): Misfit {
  const message = error.message.slice(0, 500);
  if (error instanceof Mismatch) return { message, path: error.path.slice(0, 1_000) };
  return { message: `cannot be read by its schema: ${message}`, path: "" };
}
