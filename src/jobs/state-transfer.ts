// A task that moves takes its state folder along, if its former node still answers: a copy is quicker than the changelog.
//
// Promise: the folder arrives whole, as it was at one moment, or not at all. Either is right, for state on a disk only saves time.

import { Buffer } from "node:buffer";
import { existsSync, readdirSync, statSync } from "node:fs";
import { mkdir, open, rename, rm } from "node:fs/promises";
import { basename, join } from "node:path";

export interface PieceWanted {
  /** By its place in `files`. */
  readonly file: number;
  readonly offset: number;
}

export interface Piece {
  /** All of the folder, as it was once this piece had been read. */
  readonly files: readonly {
    readonly name: string;
    readonly bytes: number;
    readonly changed: string;
  }[];
  readonly base64: string;
}

/** Ends the name of a folder while it is being copied. */
export const incoming = "-incoming";

const pieceBytes = 256 * 1024;

/** At the former node, where the task has ended. Without `wanted` it only lists. Rejects as the disk does. */
export async function readPiece(folder: string, wanted: PieceWanted | null): Promise<Piece> {
  if (wanted === null) return { files: filesIn(folder), base64: "" };
  await using file = await open(join(folder, filesIn(folder)[wanted.file].name));
  const buffer = Buffer.alloc(pieceBytes);
  const { bytesRead } = await file.read(buffer, 0, pieceBytes, wanted.offset);
  return { files: filesIn(folder), base64: buffer.toString("base64", 0, bytesRead) };
}

/** Does nothing where `folder` has files already. Rejects when `ask` does, or the other folder changes meanwhile. */
export async function copyFolder(
  folder: string,
  ask: (wanted: PieceWanted | null) => Promise<Piece>,
): Promise<void> {
  if (filesIn(folder).length > 0) return;
  const { files } = await ask(null);
  if (files.length === 0) return;
  const copy = folder + incoming;
  try {
    await rm(copy, { recursive: true, force: true });
    await mkdir(copy, { recursive: true });
    for (const [file, { name, bytes }] of files.entries()) {
      await using target = await open(join(copy, basename(name)), "a");
      for (let offset = 0; offset < bytes;) {
        const piece = await ask({ file, offset });
        if (piece.base64 === "" || JSON.stringify(piece.files) !== JSON.stringify(files))
          throw new Error("It was changed while it was copied");
        const read = Buffer.from(piece.base64, "base64");
        await target.appendFile(read);
        offset += read.length;
      }
      await target.sync();
    }
    await rename(copy, folder);
  } finally {
    await rm(copy, { recursive: true, force: true });
  }
}

function filesIn(folder: string): Piece["files"] {
  return (existsSync(folder) ? readdirSync(folder).sort() : []).map((name) => {
    const { size, mtimeNs } = statSync(join(folder, name), { bigint: true });
    return { name, bytes: Number(size), changed: String(mtimeNs) };
  });
}
