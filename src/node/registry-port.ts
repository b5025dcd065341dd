// The schema registry's own port: the HTTP door's /compat/registry at the root, and nothing else.
//
// Where nobody chose the port and it is taken, the next free one is used and kept in DIR/registry-port.json. A node with
// schemas does not leave that port to another registry: its clients would get the other's schemas for their ids.

import { join } from "node:path";
import { directly } from "../../edge/client/environment.ts";
import { serve, urlOf, type Served, type ServeOptions } from "../../edge/serve.ts";
import { registryPath } from "../../edge/server/registry/path.ts";
import { below } from "../../edge/http/changed-request.ts";
import type { HttpRequest } from "../../edge/http/message.ts";
import { Fault } from "../errors.ts";
import type { World } from "../world.ts";
import { writeHint } from "./data-folder.ts";
import { readPort } from "./known-kafka-port.ts";
import type { Log } from "./logs.ts";

export interface RegistryPortOptions {
  readonly host: string;
  readonly port: number;
  /** Nobody chose it. */
  readonly isMovable: boolean;
}

interface Needs extends Pick<ServeOptions, "door" | "tls" | "proxies" | "connectionsMax"> {
  readonly dir: string | null;
  readonly hasSchemas: boolean;
  /** Ports that the node is yet to open for something else. */
  readonly reserved?: readonly number[];
  readonly world: World;
  readonly log: Log;
}

const portsTried = 100;
const answerMs = 2_000;

/** Throws the Fault invalid_config when it cannot listen. */
export async function openRegistryPort(wanted: RegistryPortOptions, needs: Needs): Promise<Served> {
  const { host, isMovable } = wanted;
  const { dir, world, log, tls, proxies, connectionsMax } = needs;
  const file = dir !== null && isMovable ? join(dir, "registry-port.json") : null;
  const known = file === null ? null : readPort(file);
  const first = known ?? wanted.port;
  const door = {
    answer: (request: HttpRequest) => needs.door.answer(below(registryPath, request)),
    close: () => undefined,
  };
  for (let port = first; ; port += 1) {
    if (isMovable && needs.reserved?.includes(port)) continue;
    try {
      const served = await serve({ door, world, host, port, tls, proxies, connectionsMax });
      if (file !== null && known === null) writeHint(file, port);
      if (port !== first)
        log.write(
          "warn",
          "The schema registry's usual port is taken, so the next free one is used",
          { taken: first, port },
        );
      return served;
    } catch (cause) {
      const code = cause instanceof Error && "code" in cause ? String(cause.code) : String(cause);
      if (code !== "EADDRINUSE") throw unbound({ host, port }, code);
      if (!isMovable || port >= first + portsTried) {
        const owner = await (await import("./port-owner.ts")).portOwner(host, port);
        throw unbound({ host, port }, `it is taken by ${owner}`);
      }
      if (port === known && needs.hasSchemas && (await isRegistry(urlOf(host, port), world)))
        throw unbound(
          { host, port },
          "another registry has the port by which this node's clients know it",
        );
    }
  }
}

async function isRegistry(url: string, world: World): Promise<boolean> {
  const abort = new AbortController();
  world.setTimer(answerMs, () => abort.abort());
  const init = directly(url, { signal: abort.signal });
  const response = await fetch(`${url}/schemas/types`, init).catch(() => null);
  abort.abort();
  return response?.headers.get("content-type")?.includes("schemaregistry") ?? false;
}

function unbound({ host, port }: Omit<RegistryPortOptions, "isMovable">, why: string): Fault {
  const detail = `Cannot open the schema registry on ${host}:${port}: ${why}. Start with --registry HOST:PORT or --registry off`;
  return new Fault("invalid_config", detail);
}
