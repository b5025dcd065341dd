// The few calls of the schema registry that SQL makes, answered from memory, for the sandbox. It checks no compatibility.

import { isDeepStrictEqual } from "node:util";
import type { SchemaBody } from "../registry/schema-body.ts";

export class MemoryRegistry {
  readonly #schemas = new Map<number, SchemaBody>();
  /** The id of each version. */
  readonly #subjects = new Map<string, number[]>();

  /** Gives its id: the one asked for, that of an equal schema, or a new one. */
  add(
    subject: string,
    { schema, schemaType = "AVRO", references = [] }: SchemaBody,
    wantedId?: number,
  ): number {
    const body = { schema, schemaType, references };
    const known = this.#schemas.entries().find(([, other]) => isDeepStrictEqual(body, other));
    let id = wantedId ?? known?.[0];
    if (id === undefined) for (id = 1; this.#schemas.has(id);) id++;
    this.#schemas.set(id, body);
    const versions = this.#subjects.get(subject) ?? [];
    this.#subjects.set(subject, versions.includes(id) ? versions : [...versions, id]);
    return id;
  }

  /** As `Registry` of the dataflow: rejects with `status` 404 for what is not there. */
  async call(path: string, body?: unknown): Promise<unknown> {
    const [, kind, name, last, version] = path.split(/[/?]/).map(decodeURIComponent);
    if (body !== undefined) return { id: this.add(name, body as SchemaBody) };
    const id =
      kind === "schemas"
        ? Number(last)
        : this.#subjects.get(name)?.at(version === "latest" ? -1 : Number(version) - 1);
    const found = id === undefined ? undefined : this.#schemas.get(id);
    if (found === undefined)
      throw Object.assign(new Error(`The registry has no ${path}`), { status: 404 });
    return { id, ...found };
  }
}
