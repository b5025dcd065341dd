// Short ways to Connect's REST API, for tests.

import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TaskStatus } from "../../src/jobs/job.ts";

export const plugins = join(import.meta.dirname, "plugins");

export function connectAt(url: string, key?: string) {
  /** `line`: "METHOD /path", below /compat/connect unless it begins with /v1. */
  async function ask(line: string, body?: unknown) {
    const [method, path] = line.split(" ");
    const response = await fetch(url + (path.startsWith("/v1") ? "" : "/compat/connect") + path, {
      method,
      headers: {
        "content-type": "application/json",
        ...(key && { authorization: `Bearer ${key}` }),
      },
      ...(body !== undefined && { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    const json = (text === "" ? null : JSON.parse(text)) as Record<string, unknown>;
    return { status: response.status, text, json };
  }

  async function put(name: string, config: object): Promise<void> {
    const { status, text } = await ask(
      `PUT /connectors/${encodeURIComponent(name)}/config`,
      config,
    );
    if (status >= 300) throw new Error(text);
  }

  async function tasks(name: string): Promise<TaskStatus[]> {
    return (await ask(`GET /v1/connectors/${name}`)).json["tasks"] as TaskStatus[];
  }

  /** Its first task, once that is as wanted. */
  function task(name: string, wanted: (task: TaskStatus) => boolean): Promise<TaskStatus> {
    return eventually(async () => (await tasks(name))[0], wanted);
  }

  return { ask, put, tasks, task };
}

/** Rejects with the last value after `ms`. */
export async function eventually<T>(
  look: () => T | Promise<T>,
  wanted: (value: T) => boolean,
  ms = 45_000,
): Promise<T> {
  const end = performance.now() + ms;
  for (;;) {
    const value = await look();
    if (wanted(value)) return value;
    if (performance.now() > end) throw new Error(`Still ${JSON.stringify(value).slice(0, 2_000)}`);
    await Bun.sleep(25);
  }
}

export function scratchFolder() {
  const path = mkdtempSync(join(tmpdir(), "rivulet-connect-"));
  const lines = (file: string): string[] =>
    existsSync(join(path, file))
      ? readFileSync(join(path, file), "utf8").split("\n").slice(0, -1)
      : [];
  return {
    path,
    /** Once there are so many. */
    lines: (file: string, count: number) =>
      eventually(
        () => lines(file),
        ({ length }) => length >= count,
      ),
    [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }),
  };
}
