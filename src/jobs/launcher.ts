// Starts runs: each in a child process, with a key of its own for a port that only tasks may use.
//
// The port is plain HTTP on loopback, also under --secure: the node's certificate need not name 127.0.0.1, and nothing is
// encrypted on its way to the same machine. Promise: a run's key ends with it.

import { stoppingFault } from "../errors.ts";
import type { Security } from "../security/security.ts";
import type { World } from "../world.ts";
import { Child, type Run, type RunEvents } from "./child.ts";
import { Children } from "./children.ts";
import type { Transient } from "./job.ts";
import type { WorkerSetup } from "./messages.ts";
import type { Permissions } from "./task.ts";

interface Port {
  readonly url: string;
  stop(how: { readonly graceMs: number }): Promise<void>;
}

export interface LauncherParts {
  readonly world: World;
  readonly security: Pick<Security, "grant">;
  readonly permissions: Permissions;
  readonly memoryBytesMax: number;
  /** Opens the door on loopback, for requests whose Authorization header is admitted. */
  listen(admits: (authorization: string | undefined) => boolean): Promise<Port>;
}

export interface Launch extends Omit<Transient, "isLasting">, RunEvents {
  readonly task: WorkerSetup["task"];
  /** For quotas and the audit log. */
  readonly clientId: string;
  /** Runs that name the same one share a process. null: its own while there is room, which counts against its principal. */
  readonly processName: string | null;
}

export class Launcher {
  readonly #parts: LauncherParts;
  readonly #children: Children;
  readonly #authorizations = new Set<string | undefined>();
  #port: Promise<Port> | null = null;
  #isClosed = false;

  constructor(parts: LauncherParts) {
    this.#parts = parts;
    this.#children = new Children(
      (measured) => new Child(parts.world, measured),
      parts.memoryBytesMax,
    );
  }

  /** Rejects when the node stops, or the system has no port or process to give. */
  async start(launch: Launch): Promise<Run> {
    const { security, permissions } = this.#parts;
    const { kind, task, principal, narrowed = null, subject = null, clientId, host } = launch;
    const { url } = await this.#listen();
    if (this.#isClosed) throw stoppingFault();
    const child = this.#children.get(
      launch.processName ?? clientId,
      launch.processName ?? principal,
    );
    const grant = security.grant({ principal, narrowed, subject, clientId, actsFrom: host });
    const authorization = `Bearer ${grant.key}`;
    this.#authorizations.add(authorization);
    const run = child.start({ kind, url, key: grant.key, permissions, task }, launch);
    void run.ended.finally(() => {
      this.#authorizations.delete(authorization);
      grant.revoke();
    });
    return run;
  }

  /** No further run of this client will be started. */
  forget(clientId: string): void {
    this.#children.forget(clientId);
  }

  /** Kills what still runs. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#children.kill("ended with its node");
    await (await this.#port?.catch(() => null))?.stop({ graceMs: 0 });
  }

  #listen(): Promise<Port> {
    if (this.#isClosed) throw stoppingFault();
    this.#port ??= this.#parts.listen((given) => this.#authorizations.has(given));
    this.#port.catch(() => (this.#port = null));
    return this.#port;
  }
}
