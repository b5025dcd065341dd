// Evaluates the rules for the whole cluster every few seconds, and calls the webhook if it is this node's turn.
//
//   each round:  ask every node that is reached for its samples and its book  ->  evaluate  ->  the speaker tells what is new
//
// The speaker is the node with a webhook that has watched longest, of those that answer: it needs no controller and no majority,
// knows for how long a condition has held, and is not displaced by a node that comes back. One whose calls or rounds fail steps back.
// Promise: an alert is told at least once. It is told twice if the speaker dies within a round of telling it, if a call arrives
// and its answer does not, or if nodes cannot hear each other. Each side of a split network tells what it sees.

import { sleep, type World } from "../../world.ts";
import type { Sample } from "../samples.ts";
import { AlertBook, alertOf, type Alert } from "./alert-book.ts";
import { Evaluation, type Finding } from "./evaluation.ts";
import type { Rule } from "./rules.ts";
import type { Sender, Webhook } from "./webhook.ts";

export const roundMs = 5_000;
/** A node that is reached but slow to answer counts with its last answer for so long. */
const answerKeptMs = 30_000;
/** Two whole rounds. */
const calmMs = 1.5 * roundMs;
/** After a call or a round that failed, other nodes go first for so long. */
const stepBackMs = 60_000;
/** Alertmanager forgets after five minutes. */
const repeatMs = 60_000;
/** A watch without a webhook ends when nobody has looked for so long. */
const unseenMsMax = 3_600_000;

/** What one node tells the others. Nodes of two versions read it: add to it, and change nothing. */
export interface NodeReport {
  readonly nodeId: number;
  /** Each with the label `instance`. */
  readonly samples: readonly Sample[];
  /** Those of some groups are missing because they cannot be told now. */
  readonly isPartial?: boolean;
  readonly book: readonly Alert[];
  /** null: it has no webhook. `since`: ms since the epoch. */
  readonly speaker: { readonly since: number; readonly isFailing: boolean } | null;
}

export interface AlertWatchParts {
  readonly world: World;
  readonly nodeId: number;
  readonly rules: readonly Rule[];
  readonly webhook: Pick<Webhook, keyof Webhook> | null;
  readonly sender: () => Sender;
  /** The other members. */
  readonly peers: () => readonly { readonly nodeId: number; readonly isReached: boolean }[];
  /** null: no answer came. */
  readonly ask: (nodeId: number) => Promise<NodeReport | null>;
  /** Of this node, with the label `instance`. */
  readonly samples: () => Promise<readonly Sample[]>;
  /** As in NodeReport, of the last of those. */
  readonly isPartial: () => boolean;
  readonly log: (level: "info" | "warn", message: string, fields: Record<string, unknown>) => void;
}

export interface ShownAlert extends Alert {
  /** "pending": its condition has not held for long enough yet. */
  readonly state: "firing" | "pending";
}

/** A node's last one. */
interface Answer {
  readonly report: NodeReport;
  /** Monotonic ms. */
  readonly at: number;
  /** None has come in this round. */
  isLate: boolean;
}

/** What the webhook is to hear: what has begun or ended, and what Alertmanager would forget. */
interface Due {
  readonly news: readonly Alert[];
  readonly repeated: readonly Alert[];
}

export class AlertWatch {
  /** Calls of the webhook. */
  failures = 0;
  readonly #parts: AlertWatchParts;
  readonly #since: number;
  /** What the webhook was told, by any node. */
  readonly #told = new AlertBook();
  /** What this node shows: a webhook that fails, or none, hides nothing. */
  #shown = new AlertBook();
  #findings: readonly Finding[] = [];
  #samples: readonly Sample[] = [];
  readonly #answers = new Map<number, Answer>();
  /** The speaker and the nodes that answered, in the last round. */
  #view = "";
  #calmSince = 0;
  #waitingSince = 0;
  /** Settles after the first round; null: no rounds are held. */
  #running: Promise<void> | null = null;
  #seenAt = 0;
  #failedAt = -Infinity;
  #sentAt = -Infinity;
  #isSending = false;
  #isClosed = false;

  constructor(parts: AlertWatchParts) {
    this.#parts = parts;
    this.#since = parts.world.now();
    if (parts.webhook !== null) void this.#run();
  }

  /** What fires, then what is pending; pages first. Begins the rounds, if none are held. */
  async alerts(): Promise<readonly ShownAlert[]> {
    const { world } = this.#parts;
    this.#seenAt = world.monotonic();
    await this.#run();
    const holding = new Map(
      this.#findings
        .filter(({ verdict }) => verdict === "holds")
        .map((finding) => [finding.key, alertOf(finding, world.now())]),
    );
    const beyond = new Map(
      this.#findings.filter((one) => one.isBeyond).map((one) => [one.key, one]),
    );
    const firing = this.#shown.firing.map((alert): ShownAlert => {
      const { summary } = beyond.get(alert.key) ?? alert;
      holding.delete(alert.key);
      return { ...alert, summary, state: "firing" };
    });
    const pending = [...holding.values()].map((one): ShownAlert => ({ ...one, state: "pending" }));
    return [firing, pending].flatMap((alerts) =>
      alerts.toSorted((a, b) => a.severity.localeCompare(b.severity) || a.startsAt - b.startsAt),
    );
  }

  /** For another node. */
  async report(): Promise<NodeReport> {
    if (this.#running === null) this.#samples = await this.#parts.samples();
    return this.#report();
  }

  close(): void {
    this.#isClosed = true;
    this.#parts.webhook?.close();
  }

  #report(): NodeReport {
    const { nodeId, webhook, world } = this.#parts;
    const isFailing = world.monotonic() - this.#failedAt < stepBackMs;
    const speaker = webhook === null ? null : { since: this.#since, isFailing };
    const isPartial = this.#parts.isPartial();
    return { nodeId, samples: this.#samples, isPartial, book: this.#told.entries, speaker };
  }

  #run(): Promise<void> {
    this.#running ??= new Promise((afterRound) => void this.#rounds(afterRound));
    return this.#running;
  }

  async #rounds(afterRound: () => void): Promise<void> {
    const { world, rules, log } = this.#parts;
    const evaluation = new Evaluation(rules);
    this.#shown = new AlertBook();
    do {
      const next = sleep(world, roundMs);
      await this.#round(evaluation).catch((cause: unknown) => {
        this.#failedAt = world.monotonic();
        if (!this.#isClosed) log("warn", "Cannot evaluate the alert rules", { cause });
      });
      afterRound();
      await next;
    } while (this.#isWanted);
    this.#running = null;
  }

  get #isWanted(): boolean {
    const { webhook, world } = this.#parts;
    return !this.#isClosed && (webhook !== null || world.monotonic() - this.#seenAt < unseenMsMax);
  }

  async #round(evaluation: Evaluation): Promise<void> {
    const { world } = this.#parts;
    this.#samples = await this.#parts.samples();
    // Last, so that the speaker is chosen by what is freshest.
    const others = await this.#askPeers();
    const reports = [this.#report(), ...others.filter((report) => report !== null)];
    const samples = reports.flatMap((report) => report.samples);
    this.#findings = evaluation.step(samples, world.monotonic() / 1_000);
    const now = world.now();
    const isUnheard = reports.some(({ isPartial }) => isPartial) ? () => true : lacksAge(samples);
    const round = { findings: this.#findings, isWhole: !others.includes(null), isUnheard, now };
    for (const { book } of reports) this.#told.note(book, now);
    this.#shown.note(this.#told.firing, now);
    this.#shown.note(this.#shown.news(round), now);
    const news = this.#told.news(round);
    const due = { news, repeated: this.#repeated() };
    if (this.#maySpeak(reports, due) && !this.#isSending) void this.#tell(due);
  }

  #repeated(): readonly Alert[] {
    const { world, webhook } = this.#parts;
    const isDue = webhook?.isAlertmanager && world.monotonic() - this.#sentAt >= repeatMs;
    return isDue ? this.#told.firing : [];
  }

  /** While nodes come, go or answer late, two may take themselves for the speaker: wait for calm, but not for ever. */
  #maySpeak(reports: readonly NodeReport[], { news, repeated }: Due): boolean {
    const { world, nodeId } = this.#parts;
    const now = world.monotonic();
    const speaker = speakerOf(reports);
    const view = [speaker, ...reports.map((report) => report.nodeId)].join();
    const isLate = [...this.#answers.values()].some(({ isLate }) => isLate);
    if (view !== this.#view || isLate) this.#calmSince = now;
    this.#view = view;
    if (speaker !== nodeId || news.length + repeated.length === 0) this.#waitingSince = now;
    if (speaker !== nodeId) return false;
    return now - this.#calmSince >= calmMs || now - this.#waitingSince >= answerKeptMs;
  }

  #askPeers(): Promise<readonly (NodeReport | null)[]> {
    const { world, ask } = this.#parts;
    const peers = this.#parts.peers();
    for (const known of this.#answers.keys())
      if (!peers.some(({ nodeId }) => nodeId === known)) this.#answers.delete(known);
    return Promise.all(
      peers.map(async ({ nodeId, isReached }) => {
        const report = isReached ? await ask(nodeId) : null;
        if (report !== null)
          this.#answers.set(nodeId, { report, at: world.monotonic(), isLate: false });
        const last = this.#answers.get(nodeId);
        if (last !== undefined) last.isLate = report === null;
        if (isReached && last && world.monotonic() - last.at < answerKeptMs) return last.report;
        this.#answers.delete(nodeId);
        return null;
      }),
    );
  }

  /** A call for each rule: receivers make one incident of a call. */
  async #tell({ news, repeated }: Due): Promise<void> {
    const { world } = this.#parts;
    const names = new Set([...news, ...repeated].map(({ name }) => name));
    if (names.size === 0 || this.#isClosed) return;
    const tellsAll = repeated.length === this.#told.firing.length;
    this.#isSending = true;
    const whys = await Promise.all(
      [...names].map((rule) => {
        const isOfRule = ({ name }: Alert) => name === rule;
        return this.#call({ news: news.filter(isOfRule), repeated: repeated.filter(isOfRule) });
      }),
    );
    this.#isSending = false;
    const why = whys.find((one) => one !== null);
    if (why !== undefined) return this.#failed(why);
    this.#failedAt = -Infinity;
    if (tellsAll) this.#sentAt = world.monotonic();
  }

  /** Of one rule. Resolves as Webhook.send() does. */
  async #call({ news, repeated }: Due): Promise<string | null> {
    const { world, webhook, sender, log } = this.#parts;
    const byKey = new Map([...repeated, ...news].map((alert) => [alert.key, alert]));
    const alerts = [...byKey.values()];
    const still = this.#told.firing.filter(
      ({ name, key }) => name === alerts[0].name && !byKey.has(key),
    );
    const why = await webhook!.send(alerts, sender(), still);
    if (why !== null) return why;
    this.#told.note(news, world.now());
    for (const { name, summary, endsAt } of news)
      if (endsAt === null) log("warn", "An alert fires", { name, summary });
      else log("info", "An alert is resolved", { name, summary });
    return null;
  }

  #failed(why: string): void {
    const { world, log } = this.#parts;
    this.failures += 1;
    if (world.monotonic() - this.#failedAt < stepBackMs) return;
    this.#failedAt = world.monotonic();
    log("warn", "The alert webhook failed; it is tried again", { why });
  }
}

/** Whether a group is told of, but not the age of what waits for it. */
function lacksAge(samples: readonly Sample[]): (group: string) => boolean {
  const groupsWith = (metric: string) =>
    new Set(
      samples.filter(({ name }) => name === metric).map(({ labels }) => labels["group"] ?? ""),
    );
  const groups = groupsWith("rivulet_group_members");
  const timed = groupsWith("rivulet_group_lag_seconds");
  return (group) => groups.has(group) && !timed.has(group);
}

function speakerOf(reports: readonly NodeReport[]): number | undefined {
  const able = reports.flatMap(({ nodeId, speaker }) => (speaker ? { nodeId, ...speaker } : []));
  return able.sort(
    (a, b) => Number(a.isFailing) - Number(b.isFailing) || a.since - b.since || a.nodeId - b.nodeId,
  )[0]?.nodeId;
}
