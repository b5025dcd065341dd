// The connectors of the cluster for the time of one request.

import { ConnectorAdmin } from "../../../src/connect/connector-admin.ts";
import { granted } from "../../../src/errors.ts";
import { abortAfter } from "../../../src/world.ts";
import type { RouteContext } from "../route-context.ts";
import { nodePart } from "../services.ts";

export async function withConnectors<T>(
  { services, caller, context }: RouteContext,
  work: (connectors: ConnectorAdmin) => Promise<T>,
): Promise<T> {
  const { broker, options, world } = services;
  using late = abortAfter(world, options.requestTimeoutMs);
  const signal = AbortSignal.any([late.signal, context.request.signal]);
  async function isRaised(fenceId: string): Promise<boolean> {
    const found = await broker.transactions.describe(fenceId);
    if (!found.ok && found.code === "transactional_id_not_found") return false;
    return granted(found).ok;
  }
  const jobs = await nodePart(services, "jobs")();
  const isExposed = options.isExposed === true;
  return await work(new ConnectorAdmin({ jobs, isRaised, caller, signal, isExposed }));
}
