// Nodes with --secure as real processes, and the command line beside them.

import { expect } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runLine, type RunOptions } from "../cli/memory-terminal.ts";
import {
  startNodeProcess,
  type NodeProcess,
  type NodeProcessOptions,
} from "../durability/node-process.ts";
import { sparePort } from "../../src/testing/spare-port.ts";

const root = join(import.meta.dirname, "..", "..");
export const onDeno = [
  join(root, "node_modules", "deno", "deno"),
  "run",
  "-A",
  join(root, "src", "main.ts"),
];

export class SecureMember implements AsyncDisposable {
  readonly data = mkdtempSync(join(tmpdir(), "rivulet-secure-"));
  /** "127.0.0.1:PORT", the same at each start. */
  readonly at = { http: "", kafka: "", peer: "" };
  #process: NodeProcess | null = null;

  get process(): NodeProcess {
    return this.#process!;
  }

  /** `flags` are split at spaces; PEER stands for its peer port. */
  async start(
    flags: string,
    more: Pick<NodeProcessOptions, "env" | "command" | "until"> = {},
  ): Promise<void> {
    const { at, data } = this;
    for (const port of ["http", "kafka", "peer"] as const)
      at[port] ||= `127.0.0.1:${await sparePort()}`;
    const line = `--http ${at.http} --kafka ${at.kafka} ${flags.replace("PEER", at.peer)}`;
    this.#process = await startNodeProcess({ data, args: line.trim().split(" "), ...more });
  }

  /** What a command prints that is given nothing but the node's folder. */
  async cli(line: string, options?: RunOptions): Promise<string> {
    const { code, out, err } = await runLine(`${line} --data ${this.data}`, options);
    expect(code, err).toBe(0);
    return out.trim();
  }

  file(name: string): string {
    return join(this.data, name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process?.killHard();
    rmSync(this.data, { recursive: true, force: true });
  }
}
