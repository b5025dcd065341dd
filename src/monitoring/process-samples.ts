// The process and its volume, under the names that Prometheus' own clients use.
//
// What the operating system does not tell is left out: descriptors and the file system are known on Linux alone.

import { readdirSync, statfsSync } from "node:fs";
import process from "node:process";
import { residentBytes } from "../resident-bytes.ts";
import { descriptorsMax } from "../sockets/connections-max.ts";
import type { World } from "../world.ts";
import { samplesOf, type Sample } from "./samples.ts";

/** By the magic numbers of statfs(2). */
const fileSystems: Readonly<Record<number, string>> = {
  0xef53: "ext4",
  0x58465342: "xfs",
  0x9123683e: "btrfs",
  0x2fc12fc1: "zfs",
  0x01021994: "tmpfs",
  0x794c7630: "overlay",
  0x6969: "nfs",
  0xfe534d42: "smb",
  0xff534d42: "smb",
  0x65735546: "fuse",
};

export function processSamples(world: World): readonly Sample[] {
  const { user, system } = process.cpuUsage();
  const open = orNull(() => readdirSync("/proc/self/fd").length);
  startedAt ??= Math.round(world.now() / 1_000 - process.uptime());
  return samplesOf({
    process_cpu_seconds_total: (user + system) / 1e6,
    process_resident_memory_bytes: residentBytes(),
    process_start_time_seconds: startedAt,
    ...(open === null ? {} : { process_open_fds: open, process_max_fds: descriptorsMax() }),
  });
}

/** Reckoned once: a change of it is how Prometheus' users count restarts. */
let startedAt: number | null = null;

/** `dir` null: the node keeps its data in memory. */
export function fileSystemOf(dir: string | null): string {
  if (dir === null) return "memory";
  return orNull(() => fileSystems[statfsSync(dir).type >>> 0]) ?? "other";
}

function orNull<T>(ask: () => T): T | null {
  try {
    return ask();
  } catch {
    return null;
  }
}
