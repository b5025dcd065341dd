// Branded numbers that must never be swapped for one another.
//
// Promise: an Offset cannot be passed where a LogIndex is wanted. The brands vanish at run time: each is a plain
// number below 2^53, so arithmetic yields `number` and the constructor function puts the brand back on.

/** Kafka offset of a record: dense over records, from 0. */
export type Offset = number & { readonly __offset: never };
/** Raft log index: counts entries, from 1; 0 stands before the first entry. */
export type LogIndex = number & { readonly __logIndex: never };
/** Raft term, from 1; 0 stands before the first election. */
export type Term = number & { readonly __term: never };
/** By the first election after a start. A forgotten term is led again once in about this many times; Kafka's 31 bits of leader epoch
 *  last for two million skips. */
export const termsToSkipMax = 1_000;
/** Skipped where a log goes on without its end: Kafka's clients refuse a leader epoch below one that they have seen. What is lost may
 *  have held the elections of many restarts, each of which skips terms. 31 bits of epoch last for 20,000 losses. */
export const termsBehindLoss = 100 * termsToSkipMax;
/** How far offsets go on behind a loss of unknown size: more than the records of a flat file, however small and well compressed.
 *  No jump is shorter. */
export const offsetsSkipped = 100_000_000;
/** Whether so many offsets without records are a jump, or what is left of one behind the offsets that were lost. Compaction leaves
 *  batches without records too, but none that spans more than a producer has written at once. */
export const isJump = (offsets: number): boolean => offsets >= offsetsSkipped / 2;
/** Node-local number given once to (log id, incarnation) and never reused; 0 is the controller. */
export type LocalReplicaId = number & { readonly __replica: never };

export const offset = (n: number): Offset => n as Offset;
export const logIndex = (n: number): LogIndex => n as LogIndex;
export const term = (n: number): Term => n as Term;
export const localReplicaId = (n: number): LocalReplicaId => n as LocalReplicaId;
