// The operator's command of `cluster upgrade --each`, with one node's values in its places: {node}, {host}, {region}.
//
// Promise: what a node tells of itself never becomes shell code or an option, here or behind ssh. Quoting would last for
// one shell only, so a value is let in only when no shell needs it quoted.

import { spawn } from "node:child_process";
import process from "node:process";
import { parseAddress } from "../address.ts";
import type { NodeRow } from "./cluster-answers.ts";
import { Failure } from "./failure.ts";

const values = {
  node: ({ nodeId }: NodeRow) => String(nodeId),
  host: ({ peer, http }: NodeRow) =>
    peer === null ? URL.parse(http ?? "")?.hostname : parseAddress(peer)?.host,
  region: ({ region }: NodeRow) => region,
};
/** Not ${node}, which is the shell's. */
const places = /(?<!\$)\{(node|host|region)\}/g;
const plainWord = /^[\w:][\w.:/-]*$/;

/** Throws Failure where the node has no such value, or none that is a plain word. */
export function commandFor(template: string, node: NodeRow): string {
  return template.replaceAll(places, (place, name: keyof typeof values) => {
    const value = values[name](node) ?? null;
    if (value !== null && plainWord.test(value)) return value;
    throw new Failure(
      `Cannot fill in ${place} for node ${JSON.stringify(node.nodeId)}: a plain word is wanted, got ${JSON.stringify(value)}`,
    );
  });
}

/** Runs it in a shell, with this process's input, and both outputs on standard error. Resolves with how it failed, for a
 *  person; null: it did not. */
export function runInShell(command: string, timeoutMs: number): Promise<string | null> {
  // Deno leaves copies of descriptors that are given by number open in the child: a node started so would hold our pipe for ever.
  const child =
    "Deno" in globalThis && process.platform !== "win32"
      ? spawn(`exec >&2; ${command}`, { shell: true, stdio: "inherit", timeout: timeoutMs })
      : spawn(command, { shell: true, stdio: [0, 2, 2], timeout: timeoutMs });
  return new Promise((resolve) => {
    child.once("error", ({ message }) => resolve(`did not start: ${message}`));
    child.once("exit", (code, signal) => {
      if (child.killed) resolve(`did not end within ${timeoutMs / 1_000} s`);
      else resolve(code === 0 ? null : `ended with ${code ?? signal}`);
    });
  });
}
