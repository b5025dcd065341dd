// Somebody else's program as a process, with all that it prints in a file.

import { closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";

export interface ProgramOptions {
  /** Also names its file of output. */
  readonly name: string;
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** It ends by itself. The end of any other program is a failure. */
  readonly isFinite?: boolean;
}

export class Program {
  readonly name: string;
  readonly #log: string;
  readonly #child: Bun.Subprocess;
  readonly #isFinite: boolean;
  #wasKilled = false;

  /** Starts it in `folder`. */
  constructor(folder: string, { name, command, env, isFinite = false }: ProgramOptions) {
    this.name = name;
    this.#isFinite = isFinite;
    this.#log = join(folder, `${name}.log`);
    const log = openSync(this.#log, "a");
    this.#child = Bun.spawn([...command], {
      cwd: folder,
      env: { ...process.env, ...env },
      stdio: ["ignore", log, log],
    });
    closeSync(log);
  }

  get pid(): number {
    return this.#child.pid;
  }

  get hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  get hasFailed(): boolean {
    return this.hasEnded && !this.#wasKilled && !(this.#isFinite && this.#child.exitCode === 0);
  }

  /** So far, with that of earlier programs of its name. */
  output(): string {
    return readFileSync(this.#log, "utf8");
  }

  /** kill -9; resolves when the process is gone. */
  async kill(): Promise<void> {
    this.#wasKilled = true;
    this.#child.kill("SIGKILL");
    await this.#child.exited;
  }
}

/** The start of a command for a JVM that costs little: these runs are short. Its temporary files go into its folder. */
export const java = (...classes: readonly string[]): readonly string[] => [
  "java",
  "-XX:TieredStopAtLevel=1",
  "-XX:+UseSerialGC",
  "-Xms256m",
  "-Djava.io.tmpdir=.",
  "-Dorg.slf4j.simpleLogger.showDateTime=true",
  "-cp",
  classes.join(":"),
];

/** What was found, or the end of this command, which says why it is skipped. */
export function needed(found: string | { readonly why: string }): string {
  if (typeof found === "string") return found;
  console.log(`skipped: ${found.why}`);
  return process.exit(0);
}
