// A full garbage collection of this thread's heap, on either runtime, after which what was freed is no longer resident.

import process from "node:process";

interface DenoRuntime {
  dlopen(
    file: string,
    symbols: object,
  ): { symbols: Record<string, (...args: number[]) => unknown> };
}

/** glibc's M_MMAP_THRESHOLD and its first value. Unless it is set it rises to 32 MiB, and freed buffers stay resident. */
const [mmapThreshold, mmapThresholdBytes] = [-3, 131_072];

let collectOnDeno: (() => void) | undefined;

/** The thread does nothing else meanwhile: 60 to 300 ms for that of a busy node. */
export function collectGarbage(): void {
  if ("Bun" in globalThis) Bun.gc(true);
  else (collectOnDeno ??= denoCollector())();
}

function denoCollector(): () => void {
  process.getBuiltinModule("node:v8").setFlagsFromString("--expose-gc");
  const collect = process.getBuiltinModule("node:vm").runInNewContext("gc") as () => void;
  const libc = openGlibc();
  libc?.["mallopt"](mmapThreshold, mmapThresholdBytes);
  return () => {
    collect();
    libc?.["malloc_trim"](0);
  };
}

/** null: the system has another C library. */
function openGlibc() {
  try {
    return (globalThis as unknown as { Deno: DenoRuntime }).Deno.dlopen("libc.so.6", {
      mallopt: { parameters: ["i32", "i32"], result: "i32" },
      malloc_trim: { parameters: ["usize"], result: "i32" },
    }).symbols;
  } catch {
    return null;
  }
}
