// A full garbage collection of this thread's heap, on either runtime, after which what was freed is no longer resident.
//
// libSQL allocates through the C library, and on Deno every buffer does. glibc keeps what they free until it is asked.

import process from "node:process";

interface ForeignCalls {
  dlopen(
    file: string,
    symbols: object,
  ): { symbols: Record<string, (...args: number[]) => unknown> };
}

/** glibc's M_MMAP_THRESHOLD and its first value. Unless it is set it rises to 32 MiB, and freed buffers stay resident. */
const [mmapThreshold, mmapThresholdBytes] = [-3, 131_072];

let collect: (() => void) | undefined;
let glibc: ReturnType<typeof openGlibc> | undefined;

/** The thread does nothing else meanwhile: 60 to 300 ms for that of a busy node. */
export function collectGarbage(): void {
  if (glibc === undefined) glibc = openGlibc();
  collect ??= "Bun" in globalThis ? () => Bun.gc(true) : denoCollector();
  collect();
  glibc?.["malloc_trim"](0);
}

function denoCollector(): () => void {
  glibc?.["mallopt"](mmapThreshold, mmapThresholdBytes);
  process.getBuiltinModule("node:v8").setFlagsFromString("--expose-gc");
  return process.getBuiltinModule("node:vm").runInNewContext("gc") as () => void;
}

/** In Bun's words and in Deno's. */
const signature = (...args: string[]) => ({
  args,
  returns: "i32",
  parameters: args,
  result: "i32",
});

/** null: the system has another C library. */
function openGlibc() {
  try {
    const { Deno } = globalThis as { Deno?: ForeignCalls };
    const calls = Deno ?? (process.getBuiltinModule("bun:ffi") as ForeignCalls);
    const wanted = { mallopt: signature("i32", "i32"), malloc_trim: signature("usize") };
    return calls.dlopen("libc.so.6", wanted).symbols;
  } catch {
    return null;
  }
}
