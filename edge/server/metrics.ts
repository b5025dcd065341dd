// The door's counters, and the page of /metrics.
//
// Cost: one map look-up and a few additions a request. Left to others: the text (src/monitoring/samples.ts), help texts
// (metric-rows.ts), what the node as a whole tells (src/monitoring/monitor.ts).

import type { ReplicaCounts } from "../../src/broker/broker.ts";
import { Durations } from "../../src/durations.ts";
import {
  brokerSamples,
  histogramOf,
  pageOf,
  samplesOf,
  type Sample,
} from "../../src/monitoring/samples.ts";
import { metricRows } from "../contract/metric-rows.ts";
import type { Services } from "./services.ts";

interface RouteCounts {
  readonly statuses: Map<number, number>;
  readonly durations: Durations;
}

export class DoorMetrics {
  recordsWritten = 0;
  recordsRead = 0;
  recordsTailed = 0;
  /** Less than tailed when tails share them. */
  recordsEncoded = 0;
  readonly #routes = new Map<string, RouteCounts>();

  answered(route: string, status: number, ms: number): void {
    let counts = this.#routes.get(route);
    if (counts === undefined) {
      counts = { statuses: new Map(), durations: new Durations() };
      this.#routes.set(route, counts);
    }
    counts.statuses.set(status, (counts.statuses.get(status) ?? 0) + 1);
    counts.durations.add(ms);
  }

  *routeSamples(): Generator<Sample> {
    for (const [route, { statuses, durations }] of this.#routes) {
      for (const [status, value] of statuses)
        yield { name: "rivulet_http_requests_total", labels: { route, status }, value };
      yield* histogramOf("rivulet_http_request_seconds", durations, { route });
    }
  }
}

/** The door's metrics, then the broker's, then the node's. */
export async function metricsPage(services: Services): Promise<string> {
  const { metrics, waiters, broker, security, options } = services;
  const ofNode = (await (await options.monitor?.())?.samples()) ?? [];
  const ofBroker = brokerSamples(broker);
  const ofDoor = samplesOf({
    rivulet_http_records_written_total: metrics.recordsWritten,
    rivulet_http_records_read_total: metrics.recordsRead,
    rivulet_http_records_tailed_total: metrics.recordsTailed,
    rivulet_http_records_encoded_total: metrics.recordsEncoded,
    rivulet_http_waiting: waiters.count,
    ...security.metrics(),
  });
  const ofReplicas = broker.cluster.replicas().flatMap(replicaSamples);
  const all = [...metrics.routeSamples(), ...ofDoor, ...ofBroker, ...ofReplicas, ...ofNode];
  return pageOf(all, metricRows);
}

/** Of one replica on this node, and of each other member where it leads. */
function replicaSamples({ place, lags, ...row }: ReplicaCounts): readonly Sample[] {
  const labels = place ?? { topic: "", partition: "" };
  const values = {
    rivulet_replica_leads: Number(row.leads),
    rivulet_replica_leader: row.leader,
    rivulet_replica_term: row.term,
    rivulet_replica_uncommitted_entries: row.uncommittedEntries,
    rivulet_replica_unapplied_entries: row.unappliedEntries,
  };
  const ofMembers = lags.flatMap(({ nodeId, entries }) =>
    samplesOf({ rivulet_replica_lag_entries: entries }, { ...labels, node: nodeId }),
  );
  return [...samplesOf(values, labels), ...ofMembers];
}
