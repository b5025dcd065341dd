// A folder that behaves as a bucket does: a key is a path, and a file is there whole or not at all.
//
// Promise: what was written is on the disk, and readable by its owner alone. A killed writer leaves a file that ends in .tmp.

import { randomBytes } from "node:crypto";
import { link, mkdir, open, readdir, rename, rm } from "node:fs/promises";
import { dirname, join, relative, resolve } from "node:path";
import type { ByteRange, CreatingStore, KeyPage } from "../tier/object-store.ts";

/** How FAT, shares and mounted buckets say that they have no hard links, or cannot flush a folder. */
const unsupported = new Set<unknown>(["EPERM", "EINVAL", "ENOSYS", "ENOTSUP", "EOPNOTSUPP"]);

export class FolderStore implements CreatingStore {
  readonly name: string;

  constructor(folder: string) {
    this.name = resolve(folder);
  }

  /** Without hard links it overwrites, as a bucket does that ignores the condition. */
  async create(key: string, bytes: Uint8Array): Promise<boolean> {
    try {
      await this.#write(key, bytes);
      return true;
    } catch (thrown) {
      if (codeOf(thrown) === "EEXIST" && (thrown as { syscall?: string }).syscall === "link")
        return false;
      throw thrown;
    }
  }

  async get(key: string, { position, bytes }: ByteRange): Promise<Uint8Array> {
    await using file = await open(join(this.name, key));
    const { size } = await file.stat();
    const found = new Uint8Array(Math.max(0, Math.min(bytes, size - position)));
    for (let at = 0; at < found.length;) {
      const { bytesRead } = await file.read(found, at, found.length - at, position + at);
      if (bytesRead === 0) return found.subarray(0, at);
      at += bytesRead;
    }
    return found;
  }

  /** Synced: a power cut would bring a manifest back, and not its objects. */
  async delete(key: string): Promise<void> {
    const path = join(this.name, key);
    await rm(path, { force: true });
    await syncFolder(dirname(path)).catch(unlessMissing);
  }

  /** `prefix`: a folder. All in one page. */
  async list(prefix: string): Promise<KeyPage> {
    const entries = await readdir(join(this.name, prefix), {
      recursive: true,
      withFileTypes: true,
    }).catch((thrown: unknown) => (codeOf(thrown) === "ENOENT" ? [] : Promise.reject(thrown)));
    const keys = entries
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => relative(this.name, join(parentPath, name)));
    return { keys: keys.sort(), cursor: null };
  }

  async #write(key: string, bytes: Uint8Array): Promise<void> {
    const path = join(this.name, key);
    const draft = `${path}.${randomBytes(8).toString("hex")}.tmp`;
    const first = await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    try {
      await using file = await open(draft, "wx", 0o600);
      await file.writeFile(bytes);
      await file.sync();
      await linkOrRename(draft, path);
    } finally {
      await rm(draft, { force: true });
    }
    // Each folder on the way may be new.
    const top = first !== undefined && first.length < this.name.length ? first : this.name;
    for (let folder = path; folder !== dirname(top);) {
      folder = dirname(folder);
      const synced = syncFolder(folder);
      // Those above the location may be closed to this process.
      await (folder.length < this.name.length ? synced.catch(() => undefined) : synced);
    }
  }
}

async function syncFolder(folder: string): Promise<void> {
  await using handle = await open(folder);
  await handle.sync().catch(unlessUnsupported);
}

/** Unlike a rename, a link fails where the name is taken. */
async function linkOrRename(draft: string, path: string): Promise<void> {
  try {
    await link(draft, path);
  } catch (thrown) {
    unlessUnsupported(thrown);
    await rename(draft, path);
  }
}

function unlessUnsupported(thrown: unknown): void {
  if (!unsupported.has(codeOf(thrown))) throw thrown;
}

function unlessMissing(thrown: unknown): void {
  if (codeOf(thrown) !== "ENOENT") throw thrown;
}

const codeOf = (thrown: unknown): unknown => (thrown as { code?: unknown }).code;
