// What `rivulet start` makes of the options for alerts, and of OpenTelemetry's variables.
//
// Promise: a wrong value ends the start before anything is touched; what is not asked for is not loaded.

import process from "node:process";
import type { Tracer } from "../monitoring/tracer.ts";
import type { Log } from "../node/logs.ts";
import type { MonitoringOptions } from "../node/monitoring.ts";
import { sleep, systemWorld } from "../world.ts";
import type { Invocation } from "./commands.ts";

const lastSpansMs = 2_000;
const linesMax = 500;
const lineCharsMax = 4_000;

/** The end of the log, for a bug report. */
export class RecentLines {
  readonly lines: string[] = [];

  add(line: string): void {
    // Not within a word: half a secret would not be recognised.
    const kept = line.length > lineCharsMax ? line.lastIndexOf(" ", lineCharsMax) : line.length;
    if (this.lines.push(line.slice(0, Math.max(0, kept))) > linesMax) this.lines.shift();
  }
}

export async function monitoringOf(
  { options, origins, terminal: { env } }: Invocation,
  { log, recent }: { readonly log: Log; readonly recent: RecentLines },
): Promise<MonitoringOptions> {
  const { alertWebhook, alertRules } = options;
  if (alertWebhook !== null)
    (await import("../monitoring/alerts/webhook.ts")).webhookUrl(alertWebhook);
  return {
    webhook: alertWebhook ?? undefined,
    rules:
      alertRules.length === 0
        ? undefined
        : (await import("../monitoring/alerts/tuning.ts")).tunedRules(alertRules),
    tracer: await tracerOf(log),
    async diagnostics() {
      const { diagnosticsOf } = await import("../monitoring/diagnostics.ts");
      return diagnosticsOf({ origins, env, lines: recent.lines });
    },
  };
}

/** Sends the last spans. A collector that is gone does not hold up a stop. */
export async function closeMonitoring({ tracer }: MonitoringOptions): Promise<void> {
  if (tracer !== undefined) await Promise.race([tracer.close(), sleep(systemWorld, lastSpansMs)]);
}

/** By the process's own variables, which the SDK reads too. */
async function tracerOf(log: Log): Promise<Tracer | undefined> {
  const { env } = process;
  const setting = (name: string): string | undefined =>
    env[`OTEL_EXPORTER_OTLP_TRACES_${name}`] || env[`OTEL_EXPORTER_OTLP_${name}`];
  const isOff = env["OTEL_SDK_DISABLED"] === "true" || env["OTEL_TRACES_EXPORTER"] === "none";
  if (!setting("ENDPOINT") || isOff) return undefined;
  const protocol = setting("PROTOCOL");
  if (protocol && protocol !== "http/protobuf")
    log.write("warn", "Traces are sent as http/protobuf: name that port, 4318 as a rule", {
      protocol,
    });
  const { createTracer } = await import("../monitoring/tracer.ts");
  return createTracer((fault) => {
    if (fault === null) return log.write("info", "The collector takes traces again");
    const check =
      "OTEL_EXPORTER_OTLP_ENDPOINT names the HTTP port, 4318 as a rule, without /v1/traces";
    log.write("warn", "The collector takes no traces", { fault, check });
  });
}
