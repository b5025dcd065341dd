// What senders of webhooks ask of a URL before they send events to it, and the answers that they want.
//
// Promise: a challenge is answered 200 and not written, so a row knows its sender's from any event, or says that it does not.
// Not here: Zoom's, whose answer is signed with a secret, and Strava's, which looks like Meta's and wants JSON.
// Sources: each sender's manual, on verifying a URL.

import { Buffer } from "node:buffer";
import { mediaTypes } from "../contract/names.ts";
import type { HeaderTable } from "../http/message.ts";
import type { RequestContext } from "./request-context.ts";
import { parseJsonBody } from "./route-context.ts";

interface Asked {
  readonly headers: HeaderTable;
  /** Empty beside a body. */
  readonly query: URLSearchParams;
  /** The members of a small JSON body that may be a challenge; else none. */
  readonly json: Readonly<Record<string, unknown>>;
}

interface Challenge {
  readonly sender: string;
  /** It comes by GET, or as an event does. */
  readonly by: "GET" | "POST";
  /** A text: this is the sender's challenge. */
  tokenOf(asked: Asked): unknown;
  /** The token goes back as this member of a JSON object; left out: as plain text. */
  readonly member?: string;
  /** The token goes back in this header too. */
  readonly header?: string;
  /** Nothing marks it but its form, so it is written too. */
  readonly mayBeEvent?: true;
}

export interface Echo {
  readonly type: string;
  readonly text: string;
  readonly headers: HeaderTable;
  readonly mayBeEvent: boolean;
}

const challenges: readonly Challenge[] = [
  { sender: "Meta, WebSub", by: "GET", tokenOf: ({ query }) => query.get("hub.challenge") },
  { sender: "Dropbox", by: "GET", tokenOf: ({ query }) => query.get("challenge") },
  {
    sender: "Okta",
    by: "GET",
    tokenOf: ({ headers }) => headers["x-okta-verification-challenge"],
    member: "verification",
  },
  { sender: "Microsoft Graph", by: "POST", tokenOf: ({ query }) => query.get("validationToken") },
  { sender: "SharePoint", by: "POST", tokenOf: ({ query }) => query.get("validationtoken") },
  {
    sender: "Event Grid",
    by: "POST",
    tokenOf: ({ headers, json }) =>
      announcesChallenge(headers) && membersOf(membersOf(json[0]).data).validationCode,
    member: "validationResponse",
  },
  {
    sender: "Smartsheet",
    by: "POST",
    tokenOf: ({ headers }) => headers["smartsheet-hook-challenge"],
    member: "smartsheetHookResponse",
  },
  {
    sender: "Asana",
    by: "POST",
    tokenOf: ({ headers, json }) => Object.keys(json).length === 0 && headers["x-hook-secret"],
    header: "x-hook-secret",
    mayBeEvent: true,
  },
  {
    sender: "Slack",
    by: "POST",
    tokenOf: ({ json }) => json.type === "url_verification" && json.challenge,
  },
  {
    sender: "Twitch",
    by: "POST",
    tokenOf: ({ headers, json }) =>
      headers["twitch-eventsub-message-type"] === "webhook_callback_verification" && json.challenge,
  },
  {
    sender: "monday.com",
    by: "POST",
    tokenOf: ({ json }) =>
      Object.keys(json).length === 1 &&
      typeof json.challenge === "string" &&
      /^\S{16,}$/.test(json.challenge) &&
      json.challenge,
    member: "challenge",
    mayBeEvent: true,
  },
];

const challengeBytesMax = 4_096;

/** Event Grid sends lists, so its challenge comes to URLs with each=item too. */
export const announcesChallenge = (headers: HeaderTable): boolean =>
  headers["aeg-event-type"] === "SubscriptionValidation";

/** `body`: borrowed; null for GET and HEAD. Returns null when the request is no challenge. */
export function echoOf(context: RequestContext, body: Uint8Array | null): Echo | null {
  const asked = askedOf(context, body ?? new Uint8Array());
  if (asked === null) return null;
  for (const challenge of challenges) {
    const token = challenge.by === (body === null ? "GET" : "POST") && challenge.tokenOf(asked);
    if (typeof token !== "string") continue;
    const { member, header, mayBeEvent = false } = challenge;
    const headers = header === undefined ? {} : { [header]: token };
    return member === undefined
      ? { type: mediaTypes.text, text: token, headers, mayBeEvent }
      : { type: mediaTypes.json, text: JSON.stringify({ [member]: token }), headers, mayBeEvent };
  }
  return null;
}

/** null: surely an event, which is not parsed. */
function askedOf({ headers, search }: RequestContext, body: Uint8Array): Asked | null {
  if (body.length === 0) return { headers, query: new URLSearchParams(search), json: {} };
  if (body.length > challengeBytesMax) return null;
  const isMarked = announcesChallenge(headers) || "x-hook-secret" in headers;
  if (!isMarked && !Buffer.from(body).includes('"challenge"')) return null;
  const parsed = parseJsonBody(body);
  return parsed.ok
    ? { headers, query: new URLSearchParams(), json: membersOf(parsed.value) }
    : null;
}

const membersOf = (value: unknown) => Object(value) as Asked["json"];
