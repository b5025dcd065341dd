// The head of an answer as text.

import type { HttpAnswer } from "./message.ts";

/** How the body's end is told: by its length, by chunks, or by the end of the connection. */
export type Framing = number | "chunked" | "close";

/** How long a connection may rest between requests. */
export const idleSeconds = 75;

/** Clients that know when it ends do not send into a closed connection (Node's agent, undici, Java's); those that speak
 *  HTTP/1.0 stay only when they are told. */
const kept = `connection: keep-alive\r\nkeep-alive: timeout=${idleSeconds}`;

const reasons: Readonly<Record<number, string>> = {
  101: "Switching Protocols",
  200: "OK",
  201: "Created",
  202: "Accepted",
  204: "No Content",
  207: "Multi-Status",
  302: "Found",
  303: "See Other",
  304: "Not Modified",
  307: "Temporary Redirect",
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  405: "Method Not Allowed",
  408: "Request Timeout",
  409: "Conflict",
  410: "Gone",
  412: "Precondition Failed",
  413: "Content Too Large",
  414: "URI Too Long",
  415: "Unsupported Media Type",
  416: "Range Not Satisfiable",
  417: "Expectation Failed",
  421: "Misdirected Request",
  422: "Unprocessable Content",
  429: "Too Many Requests",
  431: "Request Header Fields Too Large",
  500: "Internal Server Error",
  501: "Not Implemented",
  503: "Service Unavailable",
  505: "HTTP Version Not Supported",
  507: "Insufficient Storage",
};

/** Values hold no line ends: they are the door's own, or came through a head that was parsed. Cost: about 0.5 us. */
export function headOf(
  { status, headers }: HttpAnswer,
  {
    framing,
    keep,
    date,
  }: { readonly framing: Framing; readonly keep: boolean; readonly date: string },
): string {
  let text = `HTTP/1.1 ${status} ${reasons[status] ?? "Status"}\r\ndate: ${date}\r\n`;
  for (const name in headers) if (name !== "connection") text += `${name}: ${headers[name]}\r\n`;
  if (status === 101) return `${text}connection: Upgrade\r\n\r\n`;
  if (framing === "chunked") text += "transfer-encoding: chunked\r\n";
  else if (framing !== "close" && status !== 204 && status !== 304)
    text += `content-length: ${framing}\r\n`;
  return `${text}${keep && framing !== "close" ? kept : "connection: close"}\r\n\r\n`;
}

/** The Date header's text, made once a second. */
export class DateText {
  readonly #now: () => number;
  #second = 0;
  #text = "";

  /** `now`: the wall clock, ms. */
  constructor(now: () => number) {
    this.#now = now;
  }

  get text(): string {
    const second = Math.floor(this.#now() / 1_000);
    if (second !== this.#second) {
      this.#second = second;
      this.#text = new Date(second * 1_000).toUTCString();
    }
    return this.#text;
  }
}
