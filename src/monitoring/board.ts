// Rivulet's own Grafana board: plots in the order in which an incident is looked into.
//
// Promise: it names only metrics of the table (edge/contract), whose help texts explain its plots. One scrape job is one cluster.

import { metricRows } from "../../edge/contract/metric-rows.ts";

type Line = readonly [legend: string, promql: string];

interface Plot {
  readonly title: string;
  /** Grafana's name for it. */
  readonly unit: string;
  readonly lines: readonly Line[];
}

const of = (metric: string): string => `${metric}{job="$job"}`;
const rate = (metric: string): string => `rate(${of(metric)}[$__rate_interval])`;
const busiest = (metric: string): string => `topk(10, sum by (topic) (${rate(metric)}))`;
const p99 = (histogram: string): string =>
  `histogram_quantile(0.99, sum by (instance, le) (${rate(`${histogram}_bucket`)}))`;
const byNode = (title: string, unit: string, promql: string): Plot => {
  return { title, unit, lines: [["{{instance}}", promql]] };
};

const plots: readonly Plot[] = [
  {
    title: "Nodes and partitions",
    unit: "short",
    lines: [
      ["nodes ready", `sum(${of("rivulet_ready")})`],
      ["partitions offline", `max(${of("rivulet_partitions_offline")})`],
    ],
  },
  byNode("Partitions led", "short", of("rivulet_partitions_led")),
  {
    title: "Nodes behind the leaders",
    unit: "s",
    lines: [["node {{node}}", `max by (node) (${of("rivulet_peer_lag_seconds")})`]],
  },
  {
    title: "Records written",
    unit: "cps",
    lines: [["{{topic}}", busiest("rivulet_topic_records_in_total")]],
  },
  {
    title: "Bytes read",
    unit: "Bps",
    lines: [["{{topic}}", busiest("rivulet_topic_bytes_out_total")]],
  },
  byNode("Batches refused", "cps", rate("rivulet_produce_refused_total")),
  byNode("Time to write, p99", "s", p99("rivulet_produce_seconds")),
  byNode("Time to flush, p99", "s", p99("rivulet_flush_seconds")),
  byNode("Disk free", "bytes", of("rivulet_disk_free_bytes")),
  {
    title: "Groups behind",
    unit: "s",
    lines: [["{{group}}", `topk(10, max by (group) (${of("rivulet_group_lag_seconds")}))`]],
  },
  {
    title: "Round trips",
    unit: "s",
    lines: [["{{instance}} to node {{node}}", of("rivulet_peer_round_trip_seconds")]],
  },
  {
    title: "Largest topics, all replicas",
    unit: "bytes",
    lines: [["{{topic}}", `topk(10, sum by (topic) (${of("rivulet_topic_log_bytes")}))`]],
  },
  byNode("Memory", "bytes", of("process_resident_memory_bytes")),
  byNode("CPU", "percentunit", rate("process_cpu_seconds_total")),
  byNode("Open files and sockets", "short", of("process_open_fds")),
];

const datasource = { type: "prometheus", uid: "${datasource}" };
const size = { w: 8, h: 8 };
/** Grafana's grid is 24 wide. */
const perRow = 24 / size.w;

/** For Grafana's "Import dashboard", or a folder that it provisions from. */
export function grafanaBoard(): object {
  const job = { name: "job", label: "Cluster", type: "query", datasource, refresh: 2 };
  return {
    uid: "rivulet",
    title: "Rivulet",
    schemaVersion: 39,
    refresh: "30s",
    time: { from: "now-1h", to: "now" },
    graphTooltip: 1,
    templating: {
      list: [
        { name: "datasource", label: "Prometheus", type: "datasource", query: "prometheus" },
        { ...job, query: "label_values(rivulet_ready, job)" },
      ],
    },
    panels: plots.map(panelOf),
  };
}

function panelOf({ title, unit, lines }: Plot, i: number): object {
  const metrics = lines.flatMap(([, promql]) => promql.match(/\b\w+?(?=(?:_bucket)?\{)/g) ?? []);
  return {
    id: i + 1,
    type: "timeseries",
    title,
    description: metrics.map((name) => `${name}: ${metricRows[name].help}.`).join("\n\n"),
    datasource,
    gridPos: { ...size, x: (i % perRow) * size.w, y: Math.floor(i / perRow) * size.h },
    fieldConfig: { defaults: { unit, min: 0 }, overrides: [] },
    targets: lines.map(([legendFormat, expr], at) => ({ refId: "ABCD"[at], expr, legendFormat })),
  };
}
