// What classic members of consumers say to one another within JoinGroup and SyncGroup: which topics they want, which
// partitions they get. The coordinator reads it to know what is subscribed, and where classic and new members share a group.
//
//   int16 version | fields            members run ahead of us: of a newer version what is known here is read

import { limits } from "../limits.ts";
import { compileDecoder, compileEncoder } from "../schema/compiler.ts";
import { array, bytes, int32, list, string, type Read } from "../schema/field.ts";
import { WireFault, WireReader } from "../schema/wire-reader.ts";
import { WireWriter } from "../schema/wire-writer.ts";

export const consumerProtocolType = "consumer";

const newest = 3;
/** These lists are read in one go. No request could name more partitions. */
const bounded = { elementsMax: limits.kafkaRequestElementsMax };

const subscription = {
  topics: list(string()),
  userData: bytes({ nullable: 0, default: null }),
  ownedPartitions: array({ topic: string(), partitions: list(int32()) }, { from: 1, default: [] }),
  generationId: int32({ from: 2, default: -1 }),
  rackId: string({ from: 3, nullable: 3, default: null }),
};

const assignment = {
  assignedPartitions: array({ topic: string(), partitions: list(int32()) }),
  userData: bytes({ nullable: 0, default: null }),
};

export type Subscription = Read<typeof subscription> & { readonly version: number };
export type NamedPartitions = Read<typeof assignment>["assignedPartitions"];

const subscriptionReaders = versions((version) =>
  compileDecoder(subscription, { version, isFlexible: false }),
);
const readAssignmentFields = compileDecoder(assignment, { version: 0, isFlexible: false });
const writeAssignmentFields = compileEncoder(assignment, { version: 0, isFlexible: false });

/** null: it is none. */
export function readSubscription(metadata: Uint8Array): Subscription | null {
  const readUpTo = (versionMax: number) =>
    unlessFaulty(() => {
      const reader = new WireReader(metadata, bounded);
      const version = reader.int16();
      if (version < 0) return null;
      return { version, ...subscriptionReaders[Math.min(version, versionMax)](reader) };
    });
  // kafka-go says version 1, kafkajs that of its assigner, and both write the fields of version 0.
  return readUpTo(newest) ?? readUpTo(0);
}

/** Of a member's subscription, however many: the size of its group bounds them (sizes.ts). null: it is none. */
export function readTopics(metadata: Uint8Array): readonly string[] | null {
  const reader = new WireReader(metadata);
  return unlessFaulty(() => (reader.int16() < 0 ? null : subscriptionReaders[0](reader).topics));
}

/** null: it is none. */
export function readAssignment(of: Uint8Array): Read<typeof assignment> | null {
  if (of.length === 0) return { assignedPartitions: [], userData: null };
  return unlessFaulty(() => {
    const reader = new WireReader(of, bounded);
    return reader.int16() < 0 ? null : readAssignmentFields(reader);
  });
}

/** In the version in which the member spoke. */
export function writeAssignment(assignedPartitions: NamedPartitions, version: number): Uint8Array {
  const writer = new WireWriter();
  writer.int16(Math.min(version, newest));
  writeAssignmentFields(writer, { assignedPartitions });
  return writer.take()[0];
}

function versions<T>(make: (version: number) => T): readonly T[] {
  return Array.from({ length: newest + 1 }, (_, version) => make(version));
}

function unlessFaulty<T>(read: () => T): T | null {
  try {
    return read();
  } catch (thrown) {
    if (thrown instanceof WireFault) return null;
    throw thrown;
  }
}
