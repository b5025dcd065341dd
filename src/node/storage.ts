// What a node keeps, taken hold of: the disk, the folder's lock, who the node is.
//
// Promise: one node a folder; a folder of a newer format is refused before a byte of it is read or changed; a failed
// opening leaves nothing locked. Left to others: what is on the disk (journal), becoming somebody (membership.ts).

import process from "node:process";
import type { SlabPool } from "../bytes/slab.ts";
import { closeStore, type Store } from "../journal/store.ts";
import type { FolderLock, LockOwner } from "../journal/folder-lock.ts";
import { lockFile } from "../journal/lock-file.ts";
import { isDamaged, type Fault } from "../errors.ts";
import type { Peer } from "../transport/transport.ts";
import type { World } from "../world.ts";
import {
  isFounder,
  isMember,
  journalFolder,
  newcomer,
  readIdentity,
  type Identity,
} from "./data-folder.ts";
import { readPeers } from "./known-peers.ts";

/** The data folder; or a store in memory, and who the node and its peers were when it last ran on it. `through`: for tests, what
 *  stands between the journal and the folder. `journal`: for simulations, which keep only the small files in the folder, unlocked. */
export type Storage =
  | { readonly dir: string; readonly through?: (store: Store) => Store; readonly journal?: Store }
  | { readonly memory: Store; readonly identity?: Identity; readonly peers?: readonly Peer[] };

/** Another node has the folder. */
export interface FolderHeld {
  readonly heldBy: LockOwner | null;
}

export interface Opened {
  readonly store: Store;
  readonly lock: FolderLock | null;
  /** null: nobody has run here, or its file is damaged. */
  readonly identity: Identity | null;
  /** What is wrong with the identity's file. */
  readonly damage?: Fault | null;
  /** Where the other members were last. */
  readonly peers: readonly Peer[];
  /** There are some, and their file cannot be read. */
  readonly hasUnknownPeers?: boolean;
  /** null: in memory. */
  readonly dir: string | null;
}

/** Who runs here and where the others were, read without a lock: only to decide what must be asked before anything is
 *  touched. */
export function peek(storage: Storage): Pick<Opened, "identity" | "peers" | "damage"> {
  if ("dir" in storage) return who(storage.dir);
  const { identity = null, peers = [] } = storage;
  return { identity, peers };
}

/** A damaged identity is no end where others can tell who this node is. */
function who(dir: string): Pick<Opened, "identity" | "peers" | "damage" | "hasUnknownPeers"> {
  let peers: readonly Peer[];
  try {
    peers = readPeers(dir);
  } catch (fault) {
    // To any other folder the file is more than a hint: it keeps the node from founding a second cluster.
    const identity = readIdentity(dir);
    if (identity === null || !isMember(identity) || isFounder(identity)) throw fault;
    return { identity, peers: [], damage: null, hasUnknownPeers: true };
  }
  try {
    return { identity: readIdentity(dir), peers, damage: null };
  } catch (fault) {
    if (!isDamaged(fault)) throw fault;
    return { identity: null, peers, damage: fault };
  }
}

/** Lock, identity, disk. In memory there is nothing to lock. */
export async function openStorage(
  storage: Storage,
  slabs: SlabPool,
  world: World,
): Promise<Opened | FolderHeld> {
  if ("memory" in storage) {
    const { memory, identity = newcomer, peers = [] } = storage;
    return { store: memory, lock: null, identity, peers, dir: null };
  }
  const { dir, through = (same) => same, journal } = storage;
  if (journal !== undefined) return { store: journal, lock: null, ...who(dir), dir };
  // First of all: its Workers come up while this thread loads libSQL for the lock (-7 to -20 ms).
  const { folderStore } = await import("../journal/folder-store.ts");
  const store = through(folderStore({ dir: journalFolder(dir), lockFile: lockFile(dir), slabs }));
  let lock: FolderLock | null = null;
  try {
    const { lockFolder } = await import("../journal/folder-lock.ts");
    // A command with --data holds the lock for a moment, to see whether a node runs.
    const locked = lockFolder(dir, 250);
    if ("lock" in locked) {
      lock = locked.lock;
      lock.announce({ pid: process.pid, url: "", startedAt: world.now() });
      return { store, lock, ...who(dir), dir };
    }
    await closeStore(store);
    return locked;
  } catch (fault) {
    await closeStore(store).catch(() => undefined);
    lock?.release();
    throw fault;
  }
}
