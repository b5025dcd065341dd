// An app's file as it travels to the nodes: one module with all that it imports, but for Rivulet, which is the loader's own.
//
// The file is the same that runs in a process of its own. While it is being loaded, its call of `run()` hands the app over
// and never returns; so `rivulet apps deploy` learns name and shards, and a task gets the graph.

import { Buffer } from "node:buffer";
import { writeFileSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { gunzipSync, gzipSync } from "node:zlib";
import * as client from "../../../edge/client/client.ts";
import { Fault } from "../../errors.ts";
import type { World } from "../../world.ts";
import { takeNextRun, type App } from "../app.ts";
import * as streams from "../index.ts";
import type { AppSettings } from "./run-options.ts";

/** Of a job of the kind "app". */
export interface AppConfig {
  /** The module, gzip in base64. */
  readonly code: string;
}

export interface LoadedApp {
  readonly app: App;
  readonly settings: AppSettings;
}

const ours = { "rivulet/streams": streams, "rivulet/client": client };
const oursName = "rivulet.modules";
const moduleBytesMax = 32 * 1024 * 1024;
/** For a file that does not await its run(). */
const runWaitMs = 10_000;

/** Needs Bun. Rejects with AggregateError when the file does not build. */
export async function packApp(file: string): Promise<AppConfig> {
  const { outputs } = await Bun.build({
    entrypoints: [file],
    target: "node",
    plugins: [
      {
        name: "rivulet",
        setup(build) {
          build.onResolve({ filter: /^rivulet\/(streams|client)$/ }, ({ path }) => ({
            path,
            namespace: "ours",
          }));
          build.onLoad({ filter: /./, namespace: "ours" }, ({ path }) => ({
            contents: `module.exports = globalThis[Symbol.for("${oursName}")]["${path}"];`,
            loader: "js",
          }));
        },
      },
    ],
  });
  if (outputs.length > 1) throw new Error("It imports files that are no JavaScript");
  return { code: gzipSync(await outputs[0].text(), { level: 9 }).toString("base64") };
}

/** Runs the module, as the file `path`, up to its call of run(). Rejects with what it throws, or Fault `invalid_request`. */
export async function loadApp(
  { code }: AppConfig,
  { path, world }: { path: string; world: World },
): Promise<LoadedApp> {
  writeFileSync(path, gunzipSync(Buffer.from(code, "base64"), { maxOutputLength: moduleBytesMax }));
  Object.assign(globalThis, { [Symbol.for(oursName)]: ours });
  const { promise, resolve, reject } = Promise.withResolvers<LoadedApp>();
  let first: App | undefined;
  takeNextRun((app, { shards, onError, changes, time, idle, from }) => {
    if (first !== undefined) {
      const detail = `The file runs both ${first.name} and ${app.name}: deploy each from a file of its own`;
      const fault = new Fault("invalid_request", detail);
      reject(fault);
      // One that comes when the first is at work must be heard of too.
      throw fault;
    }
    first = app;
    // A turn later, so that the refusal of a second one comes first.
    world.defer(() => resolve({ app, settings: { shards, onError, changes, time, idle, from } }));
  });
  const giveUp = (): void =>
    reject(
      new Fault("invalid_request", "The file does not run an app: end it with `await app.run()`"),
    );
  import(pathToFileURL(path).href).then(() => world.setTimer(runWaitMs, giveUp), reject);
  return await promise;
}
