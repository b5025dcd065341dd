// All that a node tells of itself to those who watch it. Loaded at the first question, or at the start where there is a webhook.
//
//   node-samples, process-samples, group-survey, sources  ->  /metrics
//                                                         ->  alerts/  ->  /v1/alerts, the webhook
//   kafka-survey  ->  kafka-names                         ->  /metrics/kafka

import process from "node:process";
import { metricRows } from "../../edge/contract/metric-rows.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import type { World } from "../world.ts";
import { AlertWatch, type AlertWatchParts, type ShownAlert } from "./alerts/alert-watch.ts";
import { metricsOf } from "./alerts/evaluation.ts";
import { rules, runbookUrl } from "./alerts/rules.ts";
import { GroupSurvey, groupSamples, type Reader } from "./group-survey.ts";
import { kafkaRows, kafkaSamples } from "./kafka-names.ts";
import { surveyForKafka } from "./kafka-survey.ts";
import { healthSamples, trafficSamples } from "./node-samples.ts";
import { fileSystemOf, processSamples } from "./process-samples.ts";
import { brokerSamples, linesOf, pageOf, samplesOf, type Sample } from "./samples.ts";

export interface MonitorParts extends Pick<AlertWatchParts, "webhook" | "ask" | "log"> {
  readonly world: World;
  readonly broker: LocalBroker;
  /** The data folder; null: it is in memory. */
  readonly dir: string | null;
  /** Of the HTTP door, for a node that advertises none. */
  readonly url: () => string;
  /** Left out: as the table has them. */
  readonly rules?: AlertWatchParts["rules"] | undefined;
  /** Of other parts of the node. Each answers within a second or two. */
  readonly sources: readonly (() => readonly Sample[] | Promise<readonly Sample[]>)[];
  /** Left out: there are none. */
  readonly readers?: (() => Promise<readonly Reader[]>) | undefined;
}

/** By the table as it is: another node may have rules on that are off here. */
const watched = metricsOf(rules);

export class Monitor {
  readonly watch: AlertWatch;
  readonly #parts: MonitorParts;
  readonly #groups: GroupSurvey;

  constructor(parts: MonitorParts) {
    const { broker } = parts;
    const { nodeId } = broker.internals;
    this.#parts = parts;
    this.#groups = new GroupSurvey(parts);
    this.watch = new AlertWatch({
      ...parts,
      nodeId,
      rules: parts.rules ?? rules,
      sender: () => ({ clusterId: broker.status().clusterId, url: this.#url }),
      peers: () =>
        broker.cluster
          .nodes()
          .filter((node) => node.nodeId !== nodeId)
          .map((node) => ({ nodeId: node.nodeId, isReached: node.state === "up" })),
      samples: () => this.#watchedSamples(),
      isPartial: () => this.#groups.isPartial,
    });
  }

  /** For /metrics, beside the door's and the broker's own. Settles within seconds, whoever is down. */
  async samples(): Promise<readonly Sample[]> {
    const { broker, world, dir } = this.#parts;
    const { nodeId: node, clusterId: cluster, version } = broker.status();
    const runtime = "deno" in process.versions ? "deno" : "bun";
    const info = {
      node,
      cluster,
      version,
      runtime: `${runtime} ${process.versions[runtime]}`,
      platform: `${process.platform} ${process.arch}`,
      file_system: fileSystemOf(dir),
    };
    return [
      ...(await this.#health()),
      ...trafficSamples(broker),
      ...samplesOf({ rivulet_node_info: 1 }, info),
      ...samplesOf({ rivulet_alert_webhook_failures_total: this.watch.failures }),
      ...processSamples(world),
    ];
  }

  /** The page of /metrics/kafka, made line by line as it is taken, from so many `items`. Cost: 0.1 ms a partition. */
  async kafkaPage(): Promise<{ readonly texts: Iterator<string>; readonly items: number }> {
    const { broker, world } = this.#parts;
    const survey = await surveyForKafka(broker, (await this.#groups.read()).groups);
    const parts = [
      [pageOf(processSamples(world), metricRows)],
      linesOf(kafkaSamples(survey, broker.status().clusterId), kafkaRows),
    ];
    const items = Object.values(survey).reduce((sum, { length }) => sum + length, 0);
    return { texts: parts.values().flatMap((part) => part), items };
  }

  /** With what the runbook says of each. `url`: where the caller has found this node. */
  async alerts(url: string) {
    const told = ({ name, severity, state, labels, summary, startsAt }: ShownAlert) => {
      const { meaning = "", steps = [] } = rules.find((rule) => rule.name === name) ?? {};
      const runbook = runbookUrl(url, name);
      return { name, severity, state, labels, summary, since: startsAt, meaning, steps, runbook };
    };
    return { items: (await this.watch.alerts()).map(told), webhook: this.#parts.webhook !== null };
  }

  get #url(): string {
    const { controller, nodeId } = this.#parts.broker.internals;
    return controller.state.nodes.get(nodeId)?.http ?? this.#parts.url();
  }

  async #health(): Promise<readonly Sample[]> {
    const { broker, sources, readers } = this.#parts;
    const [groups, ...others] = await Promise.all([
      this.#groups.read().then(async (found) => groupSamples(broker, found, await readers?.())),
      ...sources.map(async (source) => await source()),
    ]);
    return [...healthSamples(broker), ...groups, ...others.flat()];
  }

  async #watchedSamples(): Promise<readonly Sample[]> {
    const { broker } = this.#parts;
    const health = await this.#health();
    const instance = `node ${broker.internals.nodeId}`;
    return [...health, ...brokerSamples(broker)]
      .filter(({ name }) => watched.has(name))
      .map((sample) => ({ ...sample, labels: { ...sample.labels, instance } }));
  }
}
