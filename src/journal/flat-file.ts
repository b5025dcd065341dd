// A file's bytes for a thread that may wait for the disk: a Worker, or that of a node that is not running.

import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { readNow, type FileReading } from "./frame-reader.ts";

/** A flat file that this thread reads at once. */
export interface FlatFile {
  readonly bytes: number;
  /** Fills `into` from the position on; returns how much it got, which is less at the end and before a failing sector. */
  read(into: Uint8Array, position: number): number;
  close(): void;
}

export function openFlatFile(path: string): FlatFile {
  const fd = openSync(path, "r");
  return {
    bytes: fstatSync(fd).size,
    read: (into, position) => readSync(fd, into, 0, into.length, position),
    close: () => closeSync(fd),
  };
}

/** Each range is read into the same memory, so the reading must keep none of it: a scan would leave the whole file as garbage. */
export function readFlat<T>(file: FlatFile, reading: FileReading<T>): T {
  let buffer = new Uint8Array(0);
  return readNow(reading, ({ position, length }) => {
    if (length > buffer.length) buffer = new Uint8Array(length);
    return buffer.subarray(0, file.read(buffer.subarray(0, length), position));
  });
}

/** The same, and closes the file. */
export function readFile<T>(file: FlatFile, reading: (bytes: number) => FileReading<T>): T {
  try {
    return readFlat(file, reading(file.bytes));
  } finally {
    file.close();
  }
}
