// Preloaded by `bun test`: property tests draw the same cases in every run. SEED=N draws others.

import { configureGlobal } from "fast-check";

configureGlobal({ seed: Number(process.env["SEED"] ?? 1) });
