// A real flat file for a thread that may wait for the disk: the compactor's, or that of a node that is not running.

import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import type { FlatFile } from "./flat-source.ts";

export function openFlatFile(path: string): FlatFile {
  const fd = openSync(path, "r");
  return {
    bytes: fstatSync(fd).size,
    read: (into, position) => readSync(fd, into, 0, into.length, position),
    close: () => closeSync(fd),
  };
}
