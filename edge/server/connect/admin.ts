// The connectors of the cluster for the time of one request.

import { ConnectorAdmin } from "../../../src/connect/connector-admin.ts";
import { Fault } from "../../../src/errors.ts";
import type { RouteContext } from "../route-context.ts";

export async function withConnectors<T>(
  { services: { options, world }, caller, context }: RouteContext,
  work: (connectors: ConnectorAdmin) => Promise<T>,
): Promise<T> {
  if (options.jobs === undefined) throw new Fault("not_found", "This door stands without a node");
  const late = new AbortController();
  const timer = world.setTimer(options.requestTimeoutMs, () => late.abort());
  const signal = AbortSignal.any([late.signal, context.request.signal]);
  try {
    const jobs = await options.jobs();
    return await work(
      new ConnectorAdmin({ jobs, caller, signal, isExposed: options.isExposed === true }),
    );
  } finally {
    timer.cancel();
  }
}
