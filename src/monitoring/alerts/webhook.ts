// Calls the operator's URL with alerts that have begun or ended.
//
//   .../api/v2/alerts    Alertmanager itself: its list of alerts, which it forgets unless they are repeated
//   any other URL        what Alertmanager sends to a webhook (version 4), with `text` beside it, which is all that Slack reads
//
// Promise: no message holds more of the URL than its host. Left to others: when to call (alert-watch.ts).

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { Fault } from "../../errors.ts";
import { Outbound } from "../../outbound.ts";
import type { World } from "../../world.ts";
import type { Alert } from "./alert-book.ts";
import { rules, runbookUrl } from "./rules.ts";

/** Who calls. */
export interface Sender {
  readonly clusterId: string;
  /** Of its HTTP door. */
  readonly url: string;
}

const timeoutMs = 10_000;
/** Lines of `text`: Slack cuts long messages. */
const linesMax = 20;

export class Webhook {
  /** It wants to hear of what fires again and again. */
  readonly isAlertmanager: boolean;
  readonly #url: URL;
  readonly #outbound: Outbound;
  readonly #closing = new AbortController();

  /** Throws Fault invalid_config. */
  constructor(text: string, world: World) {
    this.#url = webhookUrl(text);
    this.isAlertmanager = this.#url.pathname.endsWith("/api/v2/alerts");
    // The operator has named it, not a stranger.
    const allowPrivate = [this.#url.hostname.replaceAll(/^\[|\]$/g, "")];
    this.#outbound = new Outbound({ world, allowPrivate, signal: this.#closing.signal, timeoutMs });
  }

  /** `alerts`: of one rule; `still`: its others that fire. null: it has taken them; else why not. Never rejects. */
  async send(
    alerts: readonly Alert[],
    sender: Sender,
    still: readonly Alert[] = [],
  ): Promise<string | null> {
    const body = this.isAlertmanager
      ? alerts.map((alert) => postable(alert, sender))
      : notification(alerts, sender, still);
    try {
      const headers = { "content-type": "application/json", ...credentialOf(this.#url) };
      const asked = { method: "POST", headers, body: JSON.stringify(body) };
      const { status } = await this.#outbound.send(this.#url, asked);
      return status < 300 ? null : `${this.#url.host} answered ${status}`;
    } catch (thrown) {
      return (thrown as Error).message;
    }
  }

  close(): void {
    this.#closing.abort();
    this.#outbound.close();
  }
}

/** Throws Fault invalid_config, without the text: it may be a secret. */
export function webhookUrl(text: string): URL {
  if (/^https?:\/\//.test(text) && URL.canParse(text)) return new URL(text);
  throw new Fault("invalid_config", "--alert-webhook must be an http:// or https:// URL");
}

function credentialOf({ username, password }: URL): Readonly<Record<string, string>> {
  if (username === "" && password === "") return {};
  const pair = Buffer.from(decodeURIComponent(`${username}:${password}`));
  return { authorization: `Basic ${pair.toString("base64")}` };
}

function postable(alert: Alert, { clusterId, url }: Sender) {
  const { name, severity, labels, summary, startsAt, endsAt } = alert;
  const description = rules.find((rule) => rule.name === name)?.meaning ?? "";
  return {
    labels: { alertname: `Rivulet${name}`, severity, cluster: clusterId, ...labels },
    annotations: { summary, description, runbook_url: runbookUrl(url, name) },
    startsAt: new Date(startsAt).toISOString(),
    ...(endsAt === null ? {} : { endsAt: new Date(endsAt).toISOString() }),
    generatorURL: `${url}/console/cluster`,
  };
}

function notification(alerts: readonly Alert[], sender: Sender, still: readonly Alert[]) {
  const told = [...alerts, ...still].map((alert) => ({
    status: alert.endsAt === null ? "firing" : "resolved",
    endsAt: "0001-01-01T00:00:00Z",
    ...postable(alert, sender),
    fingerprint: hashOf(`${sender.clusterId} ${alert.key}`),
  }));
  const commonLabels = shared(told.map(({ labels }) => labels));
  return {
    text: textOf(alerts, sender),
    version: "4",
    // Receivers keep one incident for it, until the status is "resolved": as with Alertmanager's group_by: [alertname].
    groupKey: hashOf(`${sender.clusterId} ${alerts[0].name}`),
    truncatedAlerts: 0,
    status: told.some(({ status }) => status === "firing") ? "firing" : "resolved",
    receiver: "rivulet",
    groupLabels: { alertname: commonLabels["alertname"], cluster: sender.clusterId },
    commonLabels,
    commonAnnotations: shared(told.map(({ annotations }) => annotations)),
    externalURL: sender.url,
    alerts: told,
  };
}

function textOf(alerts: readonly Alert[], { clusterId, url }: Sender): string {
  const lines = alerts.slice(0, linesMax).map(({ name, severity, summary, endsAt }) => {
    // Clients choose the names of groups, and <!channel> would call everybody.
    const safe = summary.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
    if (endsAt !== null) return `RESOLVED: ${safe}`;
    return `${severity.toUpperCase()}: ${safe}. What to do: ${runbookUrl(url, name)}`;
  });
  const more = alerts.length > linesMax ? [`and ${alerts.length - linesMax} more`] : [];
  return [...lines, ...more, `Rivulet cluster ${clusterId}`].join("\n");
}

function shared(all: readonly Readonly<Record<string, string>>[]): Record<string, string> {
  const pairs = Object.entries(all[0]);
  return Object.fromEntries(pairs.filter(([name, text]) => all.every((one) => one[name] === text)));
}

const hashOf = (text: string): string =>
  createHash("sha256").update(text).digest("hex").slice(0, 16);
