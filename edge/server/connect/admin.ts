// The connectors of the cluster for the time of one request.

import { ConnectorAdmin } from "../../../src/connect/connector-admin.ts";
import { Fault, granted } from "../../../src/errors.ts";
import type { RouteContext } from "../route-context.ts";

export async function withConnectors<T>(
  { services: { broker, options, world }, caller, context }: RouteContext,
  work: (connectors: ConnectorAdmin) => Promise<T>,
): Promise<T> {
  if (options.jobs === undefined) throw new Fault("not_found", "This door stands without a node");
  const late = new AbortController();
  const timer = world.setTimer(options.requestTimeoutMs, () => late.abort());
  const signal = AbortSignal.any([late.signal, context.request.signal]);
  async function areRaised(ids: readonly string[]): Promise<boolean[]> {
    // A node that has not heard of the coordinators' topic would find none.
    granted(await broker.cluster.catchUp());
    const found = await Promise.all(ids.map((id) => broker.transactions.describe(id)));
    for (const one of found) if (!one.ok && one.code !== "transactional_id_not_found") granted(one);
    return found.map(({ ok }) => ok);
  }
  try {
    const jobs = await options.jobs();
    const isExposed = options.isExposed === true;
    return await work(new ConnectorAdmin({ jobs, areRaised, caller, signal, isExposed }));
  } finally {
    timer.cancel();
  }
}
