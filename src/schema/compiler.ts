// Turns the table of a message (field.ts) into the two functions that read and write one version of it.
//
// The functions are compiled from text: as fast as code written by hand (a fetch of 100 partitions is read in 6 us, where a
// walk of the table takes 39), and made on first use (0.1 ms each; a client needs about a dozen). The text is made of the
// table alone; nothing that came over a wire gets into it.

import type { Field, Fields, Read, Write } from "./field.ts";
import type { WireReader } from "./wire-reader.ts";
import { WireWriter } from "./wire-writer.ts";

export interface Version {
  readonly version: number;
  /** Lengths are compact, and tagged fields follow each struct. */
  readonly isFlexible: boolean;
}

export type Decode<F extends Fields> = (reader: WireReader) => Read<F>;
export type Encode<F extends Fields> = (writer: WireWriter, value: Write<F>) => void;

/** The same as generators, which pause within long arrays: the caller serves others meanwhile. */
export type PausingDecode<F extends Fields> = (reader: WireReader) => Generator<void, Read<F>>;
export type PausingEncode<F extends Fields> = (
  writer: WireWriter,
  value: Write<F>,
) => Generator<void, void>;

/** Between two pauses: elements of arrays, or bytes that are copied. */
export const elementsPerPause = 2_048;
const bytesPerPause = 256 * 1024;
/** An error message may quote a text of the greatest length. So many characters fit a string at three bytes each. */
const messageCharsMax = 10_000;

export function compileDecoder<F extends Fields>(fields: F, version: Version): Decode<F> {
  const decode = compilePausingDecoder(fields, version);
  return (reader) => withoutPauses(decode(reader));
}

export function compileEncoder<F extends Fields>(fields: F, version: Version): Encode<F> {
  const encode = compilePausingEncoder(fields, version);
  return (writer, value) => withoutPauses(encode(writer, value));
}

export function compilePausingDecoder<F extends Fields>(
  fields: F,
  version: Version,
): PausingDecode<F> {
  const source = new DecoderSource(version);
  const result = source.struct(fields);
  return compile(["r"], `${source.text}return ${result};`, source.constants) as PausingDecode<F>;
}

export function compilePausingEncoder<F extends Fields>(
  fields: F,
  version: Version,
): PausingEncode<F> {
  const source = new EncoderSource(version);
  source.struct(fields, "o");
  const constants = [...source.constants, WireWriter];
  return compile(["w", "o"], source.text, constants) as PausingEncode<F>;
}

function withoutPauses<R>(work: Generator<void, R>): R {
  for (;;) {
    const next = work.next();
    if (next.done === true) return next.value;
  }
}

/** `k` holds the constants, `n` the elements since the last pause, `b` the bytes copied until then. */
function compile(names: readonly string[], text: string, constants: readonly unknown[]): unknown {
  const source = `"use strict";return function*(${names.join(",")}){let n=0,b=0;${text}}`;
  // oxlint-disable-next-line typescript/no-implied-eval -- what this file is for
  return new Function("k", source)(constants);
}

/** Before each element; `of` is the reader or writer. */
const pause = (of: string): string =>
  `if(++n>${elementsPerPause}||${of}.copied-b>${bytesPerPause}){n=1;b=${of}.copied;yield;}`;

const has = (field: Field, version: number): boolean =>
  field.from <= version && version <= field.to;

/** Both sources count names and gather constants. */
class Source {
  text = "";
  readonly constants: unknown[] = [];
  readonly version: number;
  readonly isFlexible: boolean;
  #names = 0;

  constructor({ version, isFlexible }: Version) {
    this.version = version;
    this.isFlexible = isFlexible;
  }

  name(): string {
    return `x${(this.#names += 1)}`;
  }

  constant(value: unknown): string {
    if (value === null || typeof value === "number" || typeof value === "boolean")
      return `${value}`;
    this.constants.push(value);
    return `k[${this.constants.length - 1}]`;
  }

  /** Tagged fields of this version, by tag. */
  tagged(fields: Fields): readonly (readonly [string, Field])[] {
    return Object.entries(fields)
      .filter(([, field]) => field.tag !== null && has(field, this.version))
      .sort(([, a], [, b]) => (a.tag ?? 0) - (b.tag ?? 0));
  }
}

class DecoderSource extends Source {
  /** Adds the reading of a struct; returns the expression that is the object. */
  struct(fields: Fields): string {
    const members: string[] = [];
    for (const [name, field] of Object.entries(fields)) {
      const read = this.name();
      const stands = has(field, this.version) && field.tag === null;
      if (stands) this.value(field, read);
      else this.text += `let ${read}=${this.constant(defaultOf(field))};`;
      members.push(`${name}:${read}`);
    }
    if (this.isFlexible) this.#tags(fields, members);
    return `{${members.join(",")}}`;
  }

  #tags(fields: Fields, members: readonly string[]): void {
    const tagged = this.tagged(fields);
    if (tagged.length === 0) {
      this.text += "r.skipTags();";
      return;
    }
    const [left, tag, end] = [this.name(), this.name(), this.name()];
    this.text += `for(let ${left}=r.count(r.uvarint());${left}>0;${left}--){const ${tag}=r.uvarint();const ${end}=r.tagEnd(r.uvarint());switch(${tag}){`;
    for (const [name, field] of tagged) {
      const target = members[Object.keys(fields).indexOf(name)].split(":")[1];
      const read = this.name();
      this.text += `case ${field.tag}:{`;
      this.value(field, read);
      this.text += `${target}=${read};break;}`;
    }
    this.text += `}r.at=${end};}`;
  }

  /** Adds the reading of one value into a new variable. */
  value(field: Field, into: string): void {
    const { kind, of } = field;
    const nullable = field.nullable <= this.version;
    if (kind === "bool") this.text += `let ${into}=r.int8()!==0;`;
    else if (kind === "string") this.#sized(into, { nullable, short: true, read: "r.string" });
    else if (kind === "bytes" || kind === "records")
      this.#sized(into, { nullable: nullable || kind === "records", short: false, read: "r.view" });
    else if (kind === "array") this.#array(field, nullable, into);
    else if (kind !== "struct") this.text += `let ${into}=r.${kind}();`;
    else if (nullable) {
      this.text += `let ${into}=null;if(r.int8()>=0){`;
      const object = this.struct(of as Fields);
      this.text += `${into}=${object};}`;
    } else {
      // Its own variables come before the expression that uses them.
      const object = this.struct(of as Fields);
      this.text += `let ${into}=${object};`;
    }
  }

  #sized(into: string, how: { nullable: boolean; short: boolean; read: string }): void {
    const length = this.name();
    const size = this.isFlexible ? "r.uvarint()-1" : how.short ? "r.int16()" : "r.int32()";
    const none = how.nullable ? `${length}===-1?null:` : "";
    this.text += `const ${length}=${size};let ${into}=${none}${how.read}(${length});`;
  }

  #array({ of, max }: Field, nullable: boolean, into: string): void {
    const [length, left] = [this.name(), this.name()];
    const size = this.isFlexible ? "r.uvarint()-1" : "r.int32()";
    this.text += `let ${into}=${nullable ? "null" : "[]"};const ${length}=${size};if(${length}>=0){${into}=[];for(let ${left}=r.count(${length},${max});${left}>0;${left}--){${pause("r")}`;
    const element = isField(of) ? this.name() : this.struct(of as Fields);
    if (isField(of)) this.value(of, element);
    this.text += `${into}.push(${element});}}`;
  }
}

class EncoderSource extends Source {
  struct(fields: Fields, from: string): void {
    for (const [name, field] of Object.entries(fields)) {
      if (!has(field, this.version) || field.tag !== null) continue;
      const value = this.name();
      this.text += `let ${value}=${from}.${name};if(${value}===undefined)${value}=${this.constant(defaultOf(field))};`;
      if (/errorMessage$/i.test(name))
        this.text += `${value}&&=${value}.slice(0,${messageCharsMax});`;
      this.value(field, value);
    }
    if (this.isFlexible) this.#tags(fields, from);
  }

  /** A tagged field is written when it is given and not its default. */
  #tags(fields: Fields, from: string): void {
    const tagged = this.tagged(fields);
    if (tagged.length === 0) {
      this.text += "w.int8(0);";
      return;
    }
    const given = tagged.map(([name, field]) => ({
      field,
      value: `${from}.${name}`,
      is: this.name(),
    }));
    for (const { field, value, is } of given)
      this.text += `const ${is}=${value}!==undefined&&${this.#differs(field, value)};`;
    this.text += `w.uvarint(${given.map(({ is }) => `(${is}?1:0)`).join("+")});`;
    for (const { field, value, is } of given) {
      const outer = this.name();
      this.text += `if(${is}){w.uvarint(${field.tag});const ${outer}=w;{const w=new k[k.length-1]();`;
      this.value(field, value);
      this.text += `${outer}.uvarint(w.length);for(const part of w.take())${outer}.bytes(part);}}`;
    }
  }

  #differs(field: Field, value: string): string {
    if (field.default === null) return `${value}!==null`;
    if (field.kind === "array") return `(${value}===null||${value}.length>0)`;
    if (field.kind === "struct") {
      const parts = Object.entries(field.of as Fields).map(([name, inner]) => {
        const part = `${value}.${name}`;
        return `${part}!==undefined&&${this.#differs(inner, part)}`;
      });
      const none = `${value}${field.nullable <= this.version ? "===null||" : "!==null&&"}`;
      return `${none}(${parts.join("||")})`;
    }
    return `${value}!==${this.constant(defaultOf(field))}`;
  }

  value(field: Field, from: string): void {
    const { kind, of } = field;
    const nil = `if(${from}===null)`;
    const size = (length: string): string =>
      this.isFlexible ? `w.uvarint(${length}+1);` : `w.int32(${length});`;
    if (kind === "bool") this.text += `w.int8(${from}?1:0);`;
    else if (kind === "string") {
      const none = this.isFlexible ? "w.uvarint(0);" : "w.int16(-1);";
      this.text += `${nil}${none}else w.string(${from},${this.isFlexible});`;
    } else if (kind === "bytes")
      this.text += `${nil}{${size("-1")}}else{${size(`${from}.length`)}w.bytes(${from});}`;
    else if (kind === "records") {
      const [length, view] = [this.name(), this.name()];
      this.text += `${nil}{${size("-1")}}else{let ${length}=0;for(const ${view} of ${from})${length}+=${view}.length;${size(length)}for(const ${view} of ${from}){${pause("w")}w.view(${view});}}`;
    } else if (kind === "array") this.#array(of, from, size);
    else if (kind !== "struct") this.text += `w.${kind}(${from});`;
    else if (field.nullable <= this.version) {
      this.text += `${nil}w.int8(-1);else{w.int8(1);`;
      this.struct(of as Fields, from);
      this.text += "}";
    } else this.struct(of as Fields, from);
  }

  #array(of: Field["of"], from: string, size: (length: string) => string): void {
    const element = this.name();
    this.text += `if(${from}===null){${size("-1")}}else{${size(`${from}.length`)}for(const ${element} of ${from}){${pause("w")}`;
    if (isField(of)) this.value(of, element);
    else this.struct(of as Fields, element);
    this.text += "}}";
  }
}

/** A struct's fields have names of their own; a field has a kind that is a text. */
function isField(of: Field["of"]): of is Field {
  return of !== null && typeof of["kind"] === "string";
}

/** Of a struct: each field's. */
function defaultOf(field: Field): unknown {
  if (field.kind !== "struct" || field.default !== undefined) return field.default;
  return Object.fromEntries(
    Object.entries(field.of as Fields).map(([name, inner]) => [name, defaultOf(inner)]),
  );
}

/** A view of a new array costs a buffer outside of the heap, which a small copy does not. */
const scratch = new Uint8Array(4_096);

/** A key or value of an internal topic's record: an int16, then the fields, none of which may be records. Owned. */
export function encodeVersioned<F extends Fields>(
  version: number,
  encode: Encode<F>,
  of: Write<F>,
): Uint8Array {
  const writer = new WireWriter(scratch);
  writer.int16(version);
  encode(writer, of);
  return writer.take()[0].slice();
}
