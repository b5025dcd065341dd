// A serde for a subject of the schema registry: Avro, Protobuf or JSON Schema, in Confluent's wire format.
//
// Values are what the HTTP door shows of such a record as JSON. Each record is read by the schema that it names; records are
// written by the subject's version as it is when the app starts. The codecs are loaded when the first schema is.

import { bytesOf } from "../bytes/unicode.ts";
import { clipped } from "../clipped.ts";
import type { Registry } from "../dataflow/ports.ts";
import { frame, splitId, subjectPath, type SchemaId } from "../records/schema-id.ts";
import { Mismatch, type Codec } from "../registry/codec.ts";
import type { SchemaSource, SchemaType } from "../registry/format.ts";
import { fetchSource, sourceFetcher, type Stored } from "../registry/schema-body.ts";
import { decodeWithOrigin, encodeByOrigin, type Registered } from "./origins.ts";
import { json, type Serde } from "./serde.ts";

export interface SubjectOptions {
  /** To write with. Default: the latest. */
  readonly version?: number;
}

/** `T` is the caller's word; `rivulet schema types` writes it. Under `drive()` records are plain JSON. */
export function subject<T = unknown>(name: string, { version }: SubjectOptions = {}): Serde<T> {
  const readers = new Readers(name);
  let writer: (Registered & { readonly id: number }) | undefined;
  let standIn: Serde<T> | undefined;
  return {
    encode(value) {
      if (standIn !== undefined) return standIn.encode(value);
      try {
        return frame(writer!.id, encodeByOrigin(writer!, value));
      } catch (thrown) {
        throw placed(thrown, `Cannot write a record of ${name} by schema ${writer!.id}`);
      }
    },
    decode(payload) {
      const framed = splitId(bytesOf(payload));
      if (standIn !== undefined) return standIn.decode(framed?.payload ?? payload);
      if (framed === null)
        throw new TypeError(`Cannot read a record of ${name}: it must begin with a schema's id`);
      const reader = readers.get(framed.id);
      if (reader === undefined)
        throw new TypeError(
          `Cannot read a record: the registry has no schema ${framed.id}, or the app may not describe its subject`,
        );
      try {
        return decodeWithOrigin(reader, framed.payload) as T;
      } catch (thrown) {
        throw placed(thrown, `Cannot read a record of ${name} by schema ${framed.id}`);
      }
    },
    schemas: {
      async prepareToRead(payloads, registry) {
        standIn = undefined;
        for (const id of new Set(payloads.map((payload) => splitId(bytesOf(payload))?.id)))
          if (id !== undefined) await readers.learn(id, registry);
      },
      async prepareToWrite(registry) {
        standIn = undefined;
        const path = `${subjectPath(name)}/versions/${version ?? "latest"}`;
        const stored = (await registry(path)) as Stored;
        const source = await fetchSource(stored, registry);
        writer = { id: stored.id, codec: (await makers[source.type]())(source) };
      },
      doWithout: () => void (standIn = json<T>()),
    },
  };
}

/** A Mismatch's own message names neither the field nor the schema. */
function placed(thrown: unknown, action: string): unknown {
  if (!(thrown instanceof Mismatch)) return thrown;
  return new TypeError(`${action}: ${clipped(thrown.path) || "it"} ${thrown.message}`);
}

const heldMax = 16;

/**
 * A codec has its own model of all that its schema refers to, so only the last few are held. The others serve until they are
 * collected: records that take turns among many schemas must not cost a codec each.
 */
class Readers {
  readonly #known = new Map<SchemaId, { make(): Codec; made: WeakRef<Registered> }>();
  readonly #held: Registered[] = [];
  readonly #fetch: ReturnType<typeof sourceFetcher>;

  constructor(subjectName: string) {
    this.#fetch = sourceFetcher(subjectName);
  }

  /** An unknown id is not kept: it may be given later. */
  async learn(id: SchemaId, registry: Registry): Promise<void> {
    if (this.#known.has(id)) return;
    const source = await this.#fetch(id, registry);
    if (source === undefined) return;
    const maker = await makers[source.type]();
    const make = () => maker(source);
    this.#known.set(id, { make, made: this.#hold({ id, codec: make() }) });
  }

  get(id: SchemaId): Registered | undefined {
    const known = this.#known.get(id);
    if (known && !known.made.deref()) known.made = this.#hold({ id, codec: known.make() });
    return known?.made.deref();
  }

  #hold(reader: Registered): WeakRef<Registered> {
    if (this.#held.push(reader) > heldMax) this.#held.shift();
    return new WeakRef(reader);
  }
}

const makers: Record<SchemaType, () => Promise<(source: SchemaSource) => Codec>> = {
  AVRO: async () => (await import("../registry/avro/codec.ts")).avroCodec,
  JSON: async () => (await import("../registry/json-schema/codec.ts")).jsonCodec,
  PROTOBUF: async () => (await import("../registry/protobuf/codec.ts")).protobufCodec,
};
