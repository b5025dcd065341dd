// What the doors ask the registry in order to encode, decode and validate records. Types only: importing this loads
// nothing.

import type { SchemaSource } from "./format.ts";

export interface FoundSchema {
  readonly id: number;
  /** The same in every context, though its references may lead elsewhere. */
  readonly guid: string;
  readonly source: SchemaSource;
}

export type Shows = (subject: string) => boolean;

/**
 * Checks no rights: that is the door's job. Methods reject with a retryable Fault while `_schemas` has no
 * leader. "Not found" is only ever said after catching up with the leader.
 */
export interface SchemaLookup {
  /** From memory if the id is known. `subject` chooses the context. With `shows` it must be in a subject that is shown. */
  byId(id: number, subject?: string, shows?: Shows): Promise<FoundSchema | undefined>;
  byGuid(guid: string, subject?: string, shows?: Shows): Promise<FoundSchema | undefined>;
  /** Sees every registration that was answered before the call, at the cost of a question to the leader. */
  latest(subject: string): Promise<(FoundSchema & { readonly version: number }) | undefined>;
  /** Whether a version of `subject` that is not deleted has this id or GUID. Yes is said from memory. */
  hasId(subject: string, id: number | string): Promise<boolean>;
}

/** Loads the registry at the first call. */
export type Schemas = () => Promise<SchemaLookup>;

/** The schema for those who speak Avro's own JSON. */
export const inRestProxyForm = (found: FoundSchema): FoundSchema =>
  found.source.type === "AVRO"
    ? { ...found, source: { ...found.source, jsonForm: "restProxy" } }
    : found;
