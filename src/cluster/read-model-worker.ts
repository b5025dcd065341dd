// The Worker behind read-model.ts, which waits for each answer: calls never overlap.

import { serveVerbs } from "../journal/worker-port.ts";
import { ReadModelStore } from "./read-model-store.ts";
import type { ModelUpdate } from "./read-model.ts";

let store: ReadModelStore | null = null;

const verbs = (path: string) => ({
  write: (update: ModelUpdate) => (store ??= ReadModelStore.open(path)).write(update),

  close(): void {
    store?.close();
    store = null;
  },
});

export type ReadModelVerbs = ReturnType<typeof verbs>;

serveVerbs(verbs);
