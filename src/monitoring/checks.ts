// What `rivulet doctor` makes of one node's metrics: a table of checks.
//
// Promise: pure; a check of which the node tells nothing is left out. Left to others: asking, ports, versions (cli/doctor.ts).

import { plural } from "../plural.ts";
import type { Sample } from "./samples.ts";

export interface CheckResult {
  readonly check: string;
  readonly verdict: "ok" | "warn" | "fail";
  readonly found: string;
  /** What to do; left out when it is well, and for a warning in the node's own words. */
  readonly advice?: string;
}

interface Metrics {
  /** The largest of that name; NaN: there is none. */
  readonly of: (name: string) => number;
  readonly fileSystem: string;
}

interface Check {
  readonly check: string;
  /** null: the node does not tell. */
  readonly found: (metrics: Metrics) => string | null;
  readonly fails?: (metrics: Metrics) => boolean;
  readonly warns?: (metrics: Metrics) => boolean;
  readonly advice: string;
}

const gib = 2 ** 30;
const day = 86_400;
const told = (value: number, text: string): string | null => (Number.isNaN(value) ? null : text);
const ms = (seconds: number): string => `${(seconds * 1_000).toFixed(1)} ms`;
const gb = (bytes: number): string => `${(bytes / 1e9).toFixed(1)} GB`;

const free = ({ of }: Metrics) => of("rivulet_disk_free_bytes");
const used = ({ of }: Metrics) => of("rivulet_journal_used_bytes");
const flush = ({ of }: Metrics) =>
  of("rivulet_flush_seconds_sum") / of("rivulet_flush_seconds_count");
const ahead = ({ of }: Metrics) => of("rivulet_clock_ahead_seconds");
const left = ({ of }: Metrics) => of("rivulet_tls_certificate_expires_seconds");
const trip = ({ of }: Metrics) => of("rivulet_peer_round_trip_seconds");
const open = ({ of }: Metrics) => of("process_open_fds");
const allowed = ({ of }: Metrics) => of("process_max_fds");

const checks: readonly Check[] = [
  {
    check: "disk room",
    found: (m) =>
      m.fileSystem === "memory" ? null : told(free(m), `${gb(free(m))} free, ${gb(used(m))} used`),
    fails: ({ of }) => of("rivulet_disk_full") > 0,
    warns: (m) => free(m) < Math.max(gib, 0.15 * used(m)),
    advice: "Grow the volume, or see DiskFullSoon at /docs/alerts",
  },
  {
    check: "flush time",
    found: (m) => told(flush(m), `${ms(flush(m))} on average since the start`),
    warns: (m) => flush(m) > 0.02,
    advice: "Every write waits for a flush: give the node an SSD of its own",
  },
  {
    check: "file system",
    found: ({ fileSystem }) => (fileSystem === "memory" ? fileSystem : null),
    warns: () => true,
    advice: "Its records end with its process, as in the demo: rivulet start keeps them on a disk",
  },
  {
    check: "file system",
    found: ({ fileSystem }) => (fileSystem === "memory" ? null : fileSystem || null),
    warns: ({ fileSystem }) => /^(tmpfs|overlay|nfs|smb|fuse)$/.test(fileSystem),
    advice:
      "It may not keep what was flushed, or not outlive a container: put --data on a local volume",
  },
  {
    check: "damage",
    found: ({ of }) => {
      const replicas = of("rivulet_replicas_with_damage");
      return told(replicas, replicas === 0 ? "none" : `in ${plural(replicas, "replica")}`);
    },
    fails: ({ of }) => of("rivulet_replicas_with_damage") > 0,
    advice: "See RecordsDamaged at /docs/alerts",
  },
  {
    check: "clock",
    found: (m) =>
      m.of("rivulet_peers") > 0 ? `${ms(Math.abs(ahead(m)))} from the nodes' median` : null,
    fails: ({ of }) => of("rivulet_clock_fault") > 0,
    warns: (m) => Math.abs(ahead(m)) > 1,
    advice: "Switch on time synchronization: timedatectl set-ntp true",
  },
  {
    check: "round trip",
    found: (m) => told(trip(m), `${ms(trip(m))} to the furthest node`),
    warns: (m) => trip(m) > 0.4,
    advice: "That is longer than any way round the world: look for a full link or a busy machine",
  },
  {
    check: "descriptors",
    found: (m) => told(open(m), `${open(m)} of ${allowed(m)} open`),
    fails: (m) => open(m) > 0.95 * allowed(m),
    warns: (m) => open(m) > 0.7 * allowed(m) || allowed(m) < 4_096,
    advice: "Allow more: LimitNOFILE=65536 for systemd, --ulimit nofile=65536 for Docker",
  },
  {
    check: "certificate",
    found: (m) => told(left(m), left(m) > 0 ? `${Math.floor(left(m) / day)} days left` : "ended"),
    fails: (m) => left(m) <= 0,
    warns: (m) => left(m) < 14 * day,
    advice: "See CertificateEnding at /docs/alerts",
  },
  {
    check: "webhook",
    found: ({ of }) => {
      const failures = of("rivulet_alert_webhook_failures_total");
      return failures > 0 ? `${failures} calls have failed` : null;
    },
    warns: () => true,
    advice: "The node's log says why. Try it: rivulet alerts --send-test --alert-webhook URL",
  },
];

export function checkMetrics(samples: readonly Sample[]): readonly CheckResult[] {
  const byName = Map.groupBy(samples, ({ name }) => name);
  const metrics: Metrics = {
    of: (name) => Math.max(...(byName.get(name)?.map(({ value }) => value) ?? [Number.NaN])),
    fileSystem: String(byName.get("rivulet_node_info")?.[0].labels["file_system"] ?? ""),
  };
  return checks.flatMap(({ check, advice, ...row }): CheckResult[] => {
    const found = row.found(metrics);
    if (found === null) return [];
    if (row.fails?.(metrics)) return [{ check, verdict: "fail", found, advice }];
    if (row.warns?.(metrics)) return [{ check, verdict: "warn", found, advice }];
    return [{ check, verdict: "ok", found }];
  });
}
