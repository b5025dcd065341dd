// A node's monitor and tracer, and what they are told of its other parts.
//
// Promise: a node without a webhook and without a collector loads neither before somebody asks, and sets no timer for them.

import type { DoorTls } from "../../edge/server/joining.ts";
import { backupSamples } from "../backup/age.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { JsonCall } from "../cluster/json-call.ts";
import type { NodeReport } from "../monitoring/alerts/alert-watch.ts";
import type { Rule } from "../monitoring/alerts/rules.ts";
import type { Diagnostics } from "../monitoring/diagnostics.ts";
import type { Monitor, MonitorParts } from "../monitoring/monitor.ts";
import type { Tracer } from "../monitoring/tracer.ts";
import type { Push } from "../push/push.ts";
import type { Security } from "../security/security.ts";
import type { NodeJobs } from "./jobs.ts";
import { Lazy } from "./lazy.ts";
import type { Parts } from "./node.ts";

export interface MonitoringOptions {
  /** An http or https URL. Left out: nobody is called. */
  readonly webhook?: string | undefined;
  /** Left out: as the table has them. */
  readonly rules?: readonly Rule[] | undefined;
  /** Whoever made it closes it. */
  readonly tracer?: Tracer | undefined;
  readonly diagnostics?: () => Promise<Diagnostics>;
}

/** Parts of the node that have samples of their own. */
interface Watched {
  readonly tls: DoorTls | undefined;
  readonly security: Security;
  readonly push: Lazy<Push>;
  readonly jobs: NodeJobs;
}

/** Longer than a node takes for its samples. */
const askMs = 4_000;

export class NodeMonitoring {
  readonly #parts: Parts;
  readonly #broker: LocalBroker;
  readonly #sources: MonitorParts["sources"];
  readonly #readers: MonitorParts["readers"];
  readonly #reports: JsonCall<NodeReport>;
  readonly #monitor: Lazy<Monitor>;
  #url = "";

  constructor(parts: Parts, broker: LocalBroker, { tls, push, jobs, security }: Watched) {
    this.#parts = parts;
    this.#broker = broker;
    this.#monitor = new Lazy(parts.world, {
      load: () => this.#load(),
      close: (monitor) => monitor.watch.close(),
    });
    this.#sources = [
      () => certificateSamples(tls, parts.world.now()),
      async () => (await push.loading)?.samples() ?? [],
      async () => (await jobs.loading)?.samples() ?? [],
      // Every node knows it, and one tells it.
      () => (broker.controller.leads ? backupSamples(security) : []),
    ];
    this.#readers = async () =>
      [await push.loading, await jobs.loading].flatMap((part) => part?.readers() ?? []);
    const { calls, nodeId } = broker.internals;
    this.#reports = new JsonCall(
      { calls, nodeId, verb: "alert-report", timeoutMs: askMs },
      async () => await (await this.open()).watch.report(),
    );
  }

  /** The door is open at `url`. */
  async start(url: string): Promise<void> {
    this.#url = url;
    if (this.#parts.options.monitoring?.webhook !== undefined) await this.open();
  }

  open(): Promise<Monitor> {
    return this.#monitor.open();
  }

  async close(): Promise<void> {
    await this.#monitor.close(0);
  }

  async #load(): Promise<Monitor> {
    const { options, world, log, opened } = this.#parts;
    const { webhook: url, rules } = options.monitoring ?? {};
    const { Monitor } = await import("../monitoring/monitor.ts");
    const webhook =
      url === undefined
        ? null
        : new (await import("../monitoring/alerts/webhook.ts")).Webhook(url, world);
    return new Monitor({
      world,
      broker: this.#broker,
      dir: opened.dir,
      url: () => this.#url,
      rules,
      webhook,
      sources: this.#sources,
      readers: this.#readers,
      ask: (nodeId) => this.#reports.ask(nodeId),
      log: (level, message, fields) => log.write(level, message, fields),
    });
  }
}

function certificateSamples(tls: DoorTls | undefined, now: number) {
  if (tls === undefined) return [];
  const value = Math.floor((tls.expiresAt() - now) / 1_000);
  return [{ name: "rivulet_tls_certificate_expires_seconds", labels: {}, value }];
}
