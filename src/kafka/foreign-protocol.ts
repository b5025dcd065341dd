// What a client hears that speaks something else to the Kafka port: the most frequent mistake is the wrong one of two ports.

import { version } from "../version.ts";

const httpStarts = ["GET ", "POST", "PUT ", "HEAD", "DELE", "OPTI", "PATC", "PRI "];
const tlsHandshake = 0x16;

/** The answer to a connection that begins like this, "" for none that it would understand; null: it may be Kafka's. */
export function foreignProtocol(start: Uint8Array, httpUrl: string): string | null {
  if (start[0] === tlsHandshake && start[1] === 0x03) return "";
  if (!httpStarts.includes(String.fromCharCode(...start.subarray(0, 4)))) return null;
  const detail = `This port speaks Kafka's protocol. HTTP is spoken at ${httpUrl}`;
  // As a problem (RFC 9457), so that the commands and the client show it.
  const problem = { detail, status: 400, code: "invalid_request", sideEffects: "none" };
  const body = `${JSON.stringify(problem)}\n`;
  const headers = [
    `rivulet-version: ${version}`,
    "content-type: application/problem+json",
    `content-length: ${body.length}`,
    "connection: close",
  ];
  return ["HTTP/1.1 400 Bad Request", ...headers, "", body].join("\r\n");
}
