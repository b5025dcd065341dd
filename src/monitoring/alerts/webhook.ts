// Calls the operator's URL with alerts that have begun or ended.
//
//   .../api/v2/alerts    Alertmanager itself: its list of alerts, which it forgets unless they are repeated
//   Discord, Google Chat  the text alone: the one wants it under another name, the other refuses fields that it does not know
//   any other URL        what Alertmanager sends to a webhook (version 4), with `text` beside it, which is all that Slack reads
//
// It calls by fetch, which heeds HTTPS_PROXY, and not by outbound.ts: the operator has named the place, not a stranger.
// Promise: no message holds more of the URL than its host. Left to others: when to call (alert-watch.ts).

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import querystring from "node:querystring";
import { Fault } from "../../errors.ts";
import { withPlainAnswer } from "../../plain-answers.ts";
import { abortAfter, type World } from "../../world.ts";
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
const discordCharsMax = 2_000;
const summaryCharsMax = 250;
/** Of the alerts in a call. Clients choose groups' names and how many there are, and receivers refuse 100 KB. */
const alertsBytesMax = 48_000;

export class Webhook {
  /** It wants to hear of what fires again and again. */
  readonly isAlertmanager: boolean;
  readonly #url: URL;
  readonly #world: World;
  readonly #closing = new AbortController();

  /** Throws Fault invalid_config. */
  constructor(text: string, world: World) {
    this.#url = webhookUrl(text);
    this.isAlertmanager = this.#url.pathname.endsWith("/api/v2/alerts");
    this.#world = world;
  }

  /** `alerts`: of one rule; `still`: its others that fire. null: it has taken them; else why not. Never rejects. */
  async send(
    alerts: readonly Alert[],
    sender: Sender,
    still: readonly Alert[] = [],
  ): Promise<string | null> {
    const body = this.isAlertmanager
      ? alerts.map((alert) => postable(alert, sender))
      : (chatMessage(this.#url, textOf(alerts, sender)) ?? notification(alerts, sender, still));
    return await this.#post(JSON.stringify(body));
  }

  close(): void {
    this.#closing.abort();
  }

  async #post(body: string): Promise<string | null> {
    const { origin, host, pathname, search } = this.#url;
    using late = abortAfter(this.#world, timeoutMs);
    try {
      const init = withPlainAnswer({
        method: "POST",
        headers: { "content-type": "application/json", ...credentialOf(this.#url) },
        body,
        redirect: "manual",
        signal: AbortSignal.any([late.signal, this.#closing.signal]),
      });
      const answer = await fetch(origin + pathname + search, init);
      await answer.body?.cancel();
      return answer.ok ? null : `${host} answered ${answer.status}`;
    } catch (thrown) {
      if (late.signal.aborted) return `${host} did not answer within ${timeoutMs} ms`;
      // Deno tells why in the cause, and both runtimes may name the URL.
      const { cause, message } = thrown as Error;
      const why = cause instanceof Error ? cause.message : message;
      return `Cannot reach ${host}: ${why.replaceAll(/https?:\/\/\S*[^\s):]/g, host)}`;
    }
  }
}

/** null: the URL is of no chat that needs its own form. */
function chatMessage({ hostname, pathname }: URL, text: string): object | null {
  if (hostname === "chat.googleapis.com") return { text };
  const isDiscord = /(?:^|\.)discord(?:app)?\.com$/.test(hostname) && !pathname.endsWith("/slack");
  if (!isDiscord) return null;
  return {
    content: text.slice(0, discordCharsMax).toWellFormed(),
    allowed_mentions: { parse: [] },
  };
}

/** Throws Fault invalid_config, without the text: it may be a secret. */
export function webhookUrl(text: string): URL {
  if (/^https?:\/\//.test(text) && URL.canParse(text)) return new URL(text);
  throw new Fault("invalid_config", "--alert-webhook must be an http:// or https:// URL");
}

function credentialOf({ username, password }: URL): Readonly<Record<string, string>> {
  if (username === "" && password === "") return {};
  // Unlike decodeURIComponent(), it takes a % that stands for itself.
  const pair = Buffer.from(querystring.unescape(`${username}:${password}`));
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
  let left = alertsBytesMax;
  const fitting = told.filter((one) => (left -= Buffer.byteLength(JSON.stringify(one))) >= 0);
  return {
    text: textOf(alerts, sender),
    version: "4",
    // Receivers keep one incident for it, until the status is "resolved": as with Alertmanager's group_by: [alertname].
    groupKey: hashOf(`${sender.clusterId} ${alerts[0].name}`),
    truncatedAlerts: told.length - fitting.length,
    status: told.some(({ status }) => status === "firing") ? "firing" : "resolved",
    receiver: "rivulet",
    groupLabels: { alertname: commonLabels["alertname"], cluster: sender.clusterId },
    commonLabels,
    commonAnnotations: shared(told.map(({ annotations }) => annotations)),
    externalURL: sender.url,
    alerts: fitting,
  };
}

function textOf(alerts: readonly Alert[], { clusterId, url }: Sender): string {
  const lines = alerts.slice(0, linesMax).map(({ name, severity, summary, endsAt }) => {
    // Clients choose the names of groups, and <!channel> would call everybody, a line feed forge an alert.
    const line = summary.slice(0, summaryCharsMax).replaceAll(/[\p{Cc}\p{Cs}\p{Zl}\p{Zp}]/gu, "?");
    const safe = line.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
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
