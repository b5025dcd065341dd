// A serde for a subject of the schema registry: Avro, Protobuf or JSON Schema, in Confluent's wire format.
//
// Values are what the HTTP door shows of such a record as JSON. Each record is read by the schema that it names; records are
// written by the subject's version as it is when the app starts. The codecs are loaded when the first schema is.

import type { Registry } from "../dataflow/ports.ts";
import { schemaPath, schemaPrefixBytes, splitId, type SchemaId } from "../records/schema-id.ts";
import type { Codec } from "../registry/codec.ts";
import type { SchemaSource, SchemaType } from "../registry/format.ts";
import { fetchSource, textSharer, type Stored } from "../registry/schema-body.ts";
import { decodeWithOrigin, encodeByOrigin, type Registered } from "./origins.ts";
import { bytesOf, json, type Serde } from "./serde.ts";

export interface SubjectOptions {
  /** To write with. Default: the latest. */
  readonly version?: number;
}

/** `T` is the caller's word; `rivulet schema types` writes it. Under `drive()` records are plain JSON. */
export function subject<T = unknown>(name: string, { version }: SubjectOptions = {}): Serde<T> {
  const readers = new Readers();
  let writer: (Registered & { readonly id: number }) | undefined;
  let standIn: Serde<T> | undefined;
  return {
    encode(value) {
      if (standIn !== undefined) return standIn.encode(value);
      const payload = encodeByOrigin(writer!, value);
      const framed = new Uint8Array(schemaPrefixBytes + payload.length);
      new DataView(framed.buffer).setInt32(1, writer!.id);
      framed.set(payload, schemaPrefixBytes);
      return framed;
    },
    decode(payload) {
      const framed = splitId(bytesOf(payload));
      if (standIn !== undefined) return standIn.decode(framed?.payload ?? payload);
      if (framed === null)
        throw new TypeError(`Cannot read a record of ${name}: it must begin with a schema's id`);
      const reader = readers.get(framed.id);
      if (reader === undefined)
        throw new TypeError(`Cannot read a record: the registry has no schema ${framed.id}`);
      return decodeWithOrigin(reader, framed.payload) as T;
    },
    schemas: {
      async prepareToRead(payloads, registry) {
        standIn = undefined;
        for (const id of new Set(payloads.map((payload) => splitId(bytesOf(payload))?.id)))
          if (id !== undefined) await readers.learn(id, registry);
      },
      async prepareToWrite(registry) {
        standIn = undefined;
        const stored = (await registry(`${pathOf(name)}/${version ?? "latest"}`)) as Stored;
        writer = { id: stored.id, codec: await codecOf(stored, registry) };
      },
      doWithout: () => void (standIn = json<T>()),
    },
  };
}

const pathOf = (subject: string): string => `/subjects/${encodeURIComponent(subject)}/versions`;

const heldMax = 16;

/**
 * A codec has its own model of all that its schema refers to, so only the last few are held. The others serve until they are
 * collected: records that take turns among many schemas must not cost a codec each.
 */
class Readers {
  readonly #known = new Map<SchemaId, { make(): Codec; made: WeakRef<Registered> }>();
  readonly #held: Registered[] = [];
  readonly #sharingTexts = textSharer();

  /** An id that the registry does not know is the record's fault, and must not hold up the records around it. It may be given later. */
  async learn(id: SchemaId, registry: Registry): Promise<void> {
    if (this.#known.has(id)) return;
    try {
      const stored = (await registry(schemaPath(id))) as Stored;
      const source = this.#sharingTexts(await fetchSource(stored, registry));
      const maker = await makers[source.type]();
      const make = () => maker(source);
      this.#known.set(id, { make, made: this.#hold({ id, codec: make() }) });
    } catch (cause) {
      if ((cause as { status?: number }).status !== 404) throw cause;
    }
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

async function codecOf(stored: Stored, registry: Registry): Promise<Codec> {
  const source = await fetchSource(stored, registry);
  return (await makers[source.type]())(source);
}
