// What a start does with the files that a killed process left in the folder of the first argument. Runs under strace.

import process from "node:process";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { folderStore } from "../../src/journal/folder-store.ts";

const { disk, segments } = folderStore({ dir: process.argv[2], slabs: createSlabPool() });
await disk.append({ file: "flat", position: 0, pieces: [], sync: true });
await segments.open([{ log: 3, logId: "orders/0", firstIndex: 1, sealedIndex: 9, stateIndex: 0 }]);
await segments.close();
await disk.close();
