// Run by late-routes.test.ts under a low limit of open files: the first request for each path falls into a shortage of them.

import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";
import { startBroker } from "../../src/testing/index.ts";

const broker = await startBroker();

/** One after the other, so that all go by the connection that is open already. */
async function statuses(paths: readonly string[]): Promise<number[]> {
  const found: number[] = [];
  for (const path of paths) {
    const response = await fetch(broker.url + path);
    await response.arrayBuffer();
    found.push(response.status);
  }
  return found;
}

async function withoutDescriptors(paths: readonly string[]): Promise<number[]> {
  const taken: number[] = [];
  try {
    for (;;) taken.push(openSync(devNull, "r"));
  } catch {
    return await statuses(paths);
  } finally {
    for (const fd of taken) closeSync(fd);
  }
}

const paths = process.argv.slice(2);
await statuses(["/livez"]);
const short = await withoutDescriptors(paths);
const after = await statuses(paths);
const again = await withoutDescriptors(paths);
console.log(JSON.stringify({ short, after, again }));
process.exit(0);
