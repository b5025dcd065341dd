// Jobs on a node: src/jobs is loaded when the cluster has its first job, or somebody asks about one.
//
// Promise: until then there is no process, topic, port or timer for them. Tasks end before the doors close, so that they can
// commit what they have.

import { join, resolve } from "node:path";
import { below } from "../../edge/http/changed-request.ts";
import type { Served, ServeOptions } from "../../edge/serve.ts";
import { s2Path } from "../../edge/server/compat/s2/path.ts";
import { connectPath } from "../../edge/server/connect/path.ts";
import { ksqlPath } from "../../edge/server/ksql/path.ts";
import { addressText, type Address } from "../address.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { jobsTopic } from "../cluster/topic-names.ts";
import { Fault } from "../errors.ts";
import type { ClusterJobs } from "../jobs/cluster-jobs.ts";
import { jobVerb } from "../jobs/messages.ts";
import type { Security } from "../security/security.ts";
import { sidePortConnectionsMax } from "../sockets/connections-max.ts";
import { jobOptions } from "../options/job.ts";
import { topicUse } from "./lazy-parts.ts";
import { Lazy } from "./lazy.ts";
import type { Parts } from "./node.ts";

/** As options/job.ts describes them. */
export interface JobOptions {
  readonly connect?: Address | null;
  readonly ksql?: Address | null;
  readonly s2?: Address | null;
  readonly plugins?: string | null;
  readonly secrets?: string | null;
  readonly files?: string | null;
  readonly allowPrivate?: readonly string[];
  /** As options/push.ts describes it. */
  readonly pushAllow?: readonly string[];
  readonly allowDeploy?: boolean;
  readonly jobMemoryMb?: number;
}

/** An API that has a port of its own if the flag of that name asks for it. */
export type OwnPort = "connect" | "ksql" | "s2";

type JobParts = Parts & { readonly security: Security };
type Answer = ServeOptions["door"]["answer"];

export class NodeJobs {
  readonly #parts: JobParts;
  readonly #broker: LocalBroker;
  readonly #door = Promise.withResolvers<ServeOptions["door"]>();
  readonly #jobs: Lazy<ClusterJobs>;

  constructor(parts: JobParts, broker: LocalBroker) {
    this.#parts = parts;
    this.#broker = broker;
    this.#jobs = new Lazy(parts.world, {
      load: () => this.#load(),
      use: topicUse(broker, jobsTopic),
      close: (jobs, graceMs) => jobs.close(graceMs),
    });
    broker.internals.calls.serve(jobVerb, async (call) => await (await this.open()).answer(call));
  }

  /** Once the door is open. The answer's stop() ends the tasks first. Throws the Fault invalid_config for a bad port. */
  async start<Ports extends Served>(door: ServeOptions["door"], ports: Ports) {
    const own = new Map<OwnPort, Served>();
    try {
      for (const api of ["connect", "ksql", "s2"] as const) {
        const address = this.#parts.options.jobs?.[api] ?? null;
        if (address !== null) own.set(api, await this.#openPort(api, address, door));
      }
    } catch (fault) {
      await Promise.all(own.values().map((port) => port.stop({ graceMs: 0 })));
      throw fault;
    }
    this.#door.resolve(door);
    this.#jobs.start();
    const stop: Served["stop"] = async (how) => {
      await this.#jobs.close(how.graceMs);
      await Promise.all([ports, ...own.values()].map((port) => port.stop(how)));
    };
    const ownUrls = new Map(own.entries().map(([api, { url }]) => [api, url] as const));
    return { ...ports, stop, ownUrls, jobs: () => this.open() };
  }

  /** null: nobody has needed them yet. */
  get loading(): Promise<ClusterJobs> | null {
    return this.#jobs.loading;
  }

  open(): Promise<ClusterJobs> {
    return this.#jobs.open();
  }

  async #load(): Promise<ClusterJobs> {
    const { ClusterJobs } = await import("../jobs/cluster-jobs.ts");
    const { world, log, security, opened, options } = this.#parts;
    const { plugins, secrets, files, allowPrivate = [], allowDeploy = false } = options.jobs ?? {};
    const door = await this.#door.promise;
    return new ClusterJobs({
      world,
      security,
      broker: this.#broker,
      dir: opened.dir && resolve(join(opened.dir, "jobs")),
      permissions: {
        folders: { plugins: whole(plugins), secrets: whole(secrets), files: whole(files) },
        allowPrivate,
        allowDeploy,
      },
      memoryBytesMax: (options.jobs?.jobMemoryMb ?? jobOptions.jobMemoryMb.default) * 2 ** 20,
      listen: (admits) =>
        this.#serve({ host: "127.0.0.1", port: 0 }, (request) =>
          admits(request.headers["authorization"]) ? door.answer(request) : forTasksOnly,
        ),
      warn: (message, more) => log.write("warn", message, more),
    });
  }

  async #openPort(api: OwnPort, address: Address, door: ServeOptions["door"]): Promise<Served> {
    const { tls, proxies } = this.#parts.options;
    const path = { connect: connectPath, ksql: ksqlPath, s2: s2Path }[api];
    // Deno 2.9 aborts the whole process when S2's SDK ends a session (an assertion in nghttp2's find_stream_on_goaway_func).
    const http2 = api === "s2" && "Bun" in globalThis;
    if (api === "s2" && !http2)
      this.#parts.log.write(
        "warn",
        "On Deno --s2 speaks HTTP/1.1 only: S2's SDKs need their fetch transport",
        {},
      );
    const answer: Answer = (request) => door.answer(below(path, request));
    try {
      return await this.#serve({ ...address, tls, proxies, http2 }, answer);
    } catch (cause) {
      const why = (cause as { code?: string }).code ?? String(cause);
      throw new Fault("invalid_config", `Cannot open --${api} ${addressText(address)}: ${why}`);
    }
  }

  async #serve(place: Omit<ServeOptions, "door" | "world">, answer: Answer): Promise<Served> {
    const { serve } = await import("../../edge/serve.ts");
    const { world, options } = this.#parts;
    return await serve({
      ...place,
      world,
      connectionsMax: sidePortConnectionsMax(options.settings),
      door: { answer, close: () => undefined },
    });
  }
}

const whole = (folder: string | null = null): string | null => folder && resolve(folder);

const forTasksOnly = { status: 403, headers: {}, body: "This port is for the node's own tasks\n" };
