// The server's side of a WebSocket (RFC 6455), for text messages, without extensions and subprotocols.
//
//   | FIN, opcode 1 | mask bit, length 1 | longer length 0, 2 or 8 | mask 4, from clients | payload |
//
// Promise: what breaks the protocol closes the socket with the code that the RFC names; a message has messageBytesMax, and a
// turn of the event loop takes framesPerTurn. Left to others: the bytes that wait in both directions (connection.ts), what
// messages mean, when to ping.

import { Buffer, isUtf8 } from "node:buffer";
import { hash } from "node:crypto";
import type { HeaderTable, HttpRequest, LiveLine, LiveSource } from "./message.ts";

export const closeCodes = {
  normal: 1000,
  protocolError: 1002,
  unsupportedData: 1003,
  invalidText: 1007,
  policyViolation: 1008,
  tooBig: 1009,
  internalError: 1011,
  serviceRestart: 1012,
  tryAgainLater: 1013,
} as const;

const opcodes = { continuation: 0, text: 1, binary: 2, close: 8, ping: 9, pong: 10 } as const;
const messageBytesMax = 1_024;
const controlBytesMax = 125;
const framesPerTurn = 64;
const acceptSuffix = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

export const wantsWebSocket = (headers: HeaderTable): boolean =>
  headers["upgrade"]?.toLowerCase() === "websocket";

/** The headers of the answer 101, or what is wrong with the handshake. */
export function acceptWebSocket({ method, headers, body }: HttpRequest): HeaderTable | string {
  const key = headers["sec-websocket-key"] ?? "";
  if (method !== "GET" || body !== null || !/\bupgrade\b/i.test(headers["connection"] ?? ""))
    return "A WebSocket begins with a GET that has Connection: Upgrade and no body";
  if (headers["sec-websocket-version"] !== "13") return "Sec-WebSocket-Version must be 13";
  if (!/^[A-Za-z0-9+/]{22}==$/.test(key)) return "Sec-WebSocket-Key must be 16 bytes in base64";
  if (headers["sec-websocket-protocol"] !== undefined)
    return "There is no subprotocol: leave out Sec-WebSocket-Protocol, the second argument of new WebSocket()";
  return {
    upgrade: "websocket",
    "sec-websocket-accept": hash("sha1", key + acceptSuffix, "base64"),
  };
}

export interface WebSocketListener {
  message(text: string): void;
  /** All that was sent has gone out. */
  drained(): void;
  /** Once, whoever closed it. */
  closed(): void;
}

export class ServerWebSocket implements LiveSource {
  /** The caller has sent or taken something since this was last set to false. */
  isHeard = true;
  readonly #line: LiveLine;
  readonly #listener: WebSocketListener;
  /** Of a message that is not whole. */
  #begun: Buffer | null = null;
  #hasRoom = true;
  /** The newest ping that was not answered for want of room (section 5.5.3). */
  #owedPong: Buffer | null = null;
  #isOver = false;

  constructor(line: LiveLine, listener: WebSocketListener) {
    this.#line = line;
    this.#listener = listener;
  }

  /** All that was sent has gone out. */
  get hasRoom(): boolean {
    return this.#hasRoom;
  }

  /** One text message: these pieces of UTF-8, which are copied. */
  send(pieces: readonly Uint8Array[]): void {
    this.#write(opcodes.text, pieces);
  }

  ping(): void {
    this.#write(opcodes.ping, []);
  }

  /** `reason`: ASCII, at most 123 characters. Idempotent. */
  close(code: number, reason = ""): void {
    if (this.#isOver) return;
    this.#write(opcodes.close, [Buffer.of(code >> 8, code), Buffer.from(reason)]);
    this.left();
    this.#line.end();
  }

  receive(input: Uint8Array): number {
    let at = 0;
    for (let frames = 0; frames < framesPerTurn && !this.#isOver; frames++) {
      const frame = frameIn(input.subarray(at));
      if (frame === null) break;
      if (typeof frame === "number") this.close(frame);
      else {
        at += frame.bytes;
        this.isHeard = true;
        this.#heed(frame);
      }
    }
    return this.#isOver ? input.length : at;
  }

  drained(): void {
    this.#hasRoom = this.isHeard = true;
    if (this.#owedPong !== null) this.#write(opcodes.pong, [this.#owedPong]);
    this.#owedPong = null;
    if (this.#hasRoom && !this.#isOver) this.#listener.drained();
  }

  left(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#listener.closed();
  }

  #heed(frame: Frame): void {
    switch (frame.opcode) {
      case opcodes.text:
      case opcodes.continuation:
        return this.#gather(frame);
      case opcodes.ping:
        if (this.#hasRoom) this.#write(opcodes.pong, [frame.payload]);
        else this.#owedPong = frame.payload;
        return;
      case opcodes.pong:
        return;
      case opcodes.close:
        return this.close(answerToClose(frame.payload));
      case opcodes.binary:
        return this.close(closeCodes.unsupportedData, "Messages are text");
      default:
        return this.close(closeCodes.protocolError);
    }
  }

  #gather({ opcode, isFinal, payload }: Frame): void {
    if ((opcode === opcodes.text) !== (this.#begun === null))
      return this.close(closeCodes.protocolError);
    const message = this.#begun === null ? payload : Buffer.concat([this.#begun, payload]);
    if (message.length > messageBytesMax) return this.close(closeCodes.tooBig);
    this.#begun = isFinal ? null : message;
    if (!isFinal) return;
    if (isUtf8(message)) this.#listener.message(message.toString());
    else this.close(closeCodes.invalidText);
  }

  #write(opcode: number, pieces: readonly Uint8Array[]): void {
    if (this.#isOver) return;
    const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
    this.#hasRoom = this.#line.write(Buffer.concat([headOf(opcode, length), ...pieces]));
  }
}

interface Frame {
  readonly opcode: number;
  readonly isFinal: boolean;
  /** Unmasked, owned. */
  readonly payload: Buffer;
  /** With its head. */
  readonly bytes: number;
}

/** The frame with which the input begins; null: it is not whole; a number: the code to close with. */
function frameIn(input: Uint8Array): Frame | number | null {
  if (input.length < 2) return null;
  const [opcode, isFinal, short] = [input[0] & 0x0f, input[0] >= 0x80, input[1] & 0x7f];
  if ((input[0] & 0x70) !== 0 || input[1] < 0x80) return closeCodes.protocolError;
  if (opcode >= opcodes.close && (!isFinal || short > controlBytesMax))
    return closeCodes.protocolError;
  if (short === 127) return closeCodes.tooBig;
  const maskAt = short === 126 ? 4 : 2;
  if (input.length < maskAt) return null;
  const length = short === 126 ? (input[2] << 8) | input[3] : short;
  if (length > messageBytesMax) return closeCodes.tooBig;
  const bytes = maskAt + 4 + length;
  if (input.length < bytes) return null;
  const payload = Buffer.from(input.subarray(maskAt + 4, bytes));
  for (let i = 0; i < length; i++) payload[i] ^= input[maskAt + (i & 3)];
  return { opcode, isFinal, payload, bytes };
}

function headOf(opcode: number, length: number): Buffer {
  if (length < 126) return Buffer.of(0x80 | opcode, length);
  if (length < 65_536) return Buffer.of(0x80 | opcode, 126, length >> 8, length);
  const head = Buffer.of(0x80 | opcode, 127, 0, 0, 0, 0, 0, 0, 0, 0);
  head.writeUInt32BE(length, 6);
  return head;
}

/** The caller's own code, if it may be sent (section 7.4). */
function answerToClose(payload: Buffer): number {
  if (payload.length === 0) return closeCodes.normal;
  const code = payload.length < 2 ? 0 : payload.readUInt16BE();
  const isKnown = code >= 1000 && code <= 1014 && (code < 1004 || code > 1006);
  if (!isKnown && (code < 3000 || code > 4999)) return closeCodes.protocolError;
  return isUtf8(payload.subarray(2)) ? code : closeCodes.invalidText;
}
