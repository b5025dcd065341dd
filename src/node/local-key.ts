// DIR/local.key: the API key of User:local, a super user at this node. It is the way to the first key, and the way back
// after a lost key or a lock-out.
//
// Promise: only the file's owner can read it; it is new at each start, so a copy of the folder holds no lasting secret.

import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Log } from "./logs.ts";

export const localKeyFile = (dir: string): string => join(dir, "local.key");

/** Never throws: a node must start on a full disk. */
export function writeLocalKey(dir: string, key: string, log: Log): void {
  try {
    // A file that is there would keep its mode.
    rmSync(localKeyFile(dir), { force: true });
    writeFileSync(localKeyFile(dir), `${key}\n`, { mode: 0o600, flag: "wx" });
  } catch (fault) {
    log.write("error", "Cannot write local.key", { fault });
  }
}
