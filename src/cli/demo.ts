// rivulet demo: runs the demo (src/demo) until Ctrl-C, and opens its console.

import { spawn } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { parseAddress } from "../address.ts";
import { startDemo } from "../demo/demo.ts";
import { freePort } from "../node/free-port.ts";
import { optionTable } from "../options/table.ts";
import { systemWorld } from "../world.ts";
import type { Invocation } from "./commands.ts";
import { Failure, reasonOf, WrongUsage } from "./failure.ts";
import { listenForInterrupt } from "./interrupt.ts";

export async function demo({ options, terminal }: Invocation): Promise<number> {
  const port = await portOf(options.http);
  terminal.progress("Starting three nodes, and writing an hour of history");
  await using running = await startDemo(port);
  terminal.progress("");
  const { url, urls, kafka } = running.cluster;
  const page = `${url}/console/`;
  const interrupt = listenForInterrupt(systemWorld);
  const interrupted = once(interrupt.signal, "abort");
  await terminal.out(
    options.json
      ? `${JSON.stringify({ url, urls, console: page, kafka })}\n`
      : `Three nodes and a shop are running. Which of its consumers are behind, and why?

  Console  ${page}
  HTTP     ${urls.join(",")}
  Kafka    ${kafka}

  rivulet consume orders --where 'total>200' --url ${url}
  rivulet groups describe billing --url ${url}

Everything is in memory. Ctrl-C ends it.
`,
  );
  if (terminal.watched && !options.noOpen && !options.json) openInBrowser(page);
  await interrupted;
  interrupt.release();
  return 0;
}

/** Where a node has the default port already, any other will do. */
async function portOf(http: string): Promise<number> {
  const address = parseAddress(http);
  if (address?.host !== "127.0.0.1")
    throw new WrongUsage(`The demo listens on 127.0.0.1 only, got --http ${http}`);
  if (address.port === 0) return 0;
  return await freePort(address.host, address.port).catch((thrown: unknown) => {
    if (http === optionTable.http.default) return 0;
    throw new Failure(`Cannot listen on ${http}: ${reasonOf(thrown)}`, { cause: thrown });
  });
}

const openers: Readonly<Record<string, string>> = { darwin: "open", win32: "explorer" };

/** A machine without a browser has the address on its screen. */
function openInBrowser(url: string): void {
  spawn(openers[process.platform] ?? "xdg-open", [url], { stdio: "ignore", detached: true })
    .on("error", () => {})
    .unref();
}
