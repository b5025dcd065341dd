// A door that tests ask without a socket, by the web platform's Request and Response.

import { sendable } from "../../edge/http/http2.ts";
import type { Answering, HttpAnswer, HttpBody, HttpRequest } from "../../edge/http/message.ts";
import * as server from "../../edge/server/door.ts";

export type Door = ReturnType<typeof createDoor>;

export function createDoor(parts: server.DoorParts) {
  const door = server.createDoor(parts);
  const fetch = (request: Request): Promise<Response> => {
    const asked = requestOf(request);
    return responseOf(asked, door.answer(asked));
  };
  return { ...door, fetch };
}

/** A Request does not tell its caller's address. */
export function requestOf(request: Request): HttpRequest {
  const { url, method } = request;
  const start = url.indexOf("/", url.indexOf("://") + 3);
  const hash = url.indexOf("#", start);
  const headers = Object.fromEntries(request.headers);
  return {
    method,
    target: url.slice(start, hash < 0 ? url.length : hash),
    headers: headers["host"] === undefined ? { ...headers, host: new URL(url).host } : headers,
    body: request.body === null ? null : new WebBody(request.body),
    ip: "",
    address: "",
    get signal() {
      return request.signal;
    },
  };
}

/** The answer; it closes the connection where a body was left unread, as connection.ts does. */
async function responseOf(request: HttpRequest, answering: Answering): Promise<Response> {
  const { status, headers, body } = await answering;
  if (status === 101) return new Response("WebSockets need the node's own port\n", { status: 501 });
  const length = Number(request.headers["content-length"] ?? Infinity);
  const isLeft = request.body instanceof WebBody && !request.body.isOver && length > 0;
  const sent = request.method === "HEAD" ? await unread(body) : sendable(body);
  return new Response(sent as BodyInit | null, {
    status,
    headers: (isLeft ? { ...headers, connection: "close" } : headers) as Record<string, string>,
  });
}

async function unread(body: HttpAnswer["body"]): Promise<null> {
  if (body instanceof ReadableStream) await body.cancel();
  return null;
}

class WebBody implements HttpBody {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  isOver = false;

  constructor(body: ReadableStream<Uint8Array>) {
    this.#reader = body.getReader();
  }

  whole(): null {
    return null;
  }

  async read(): Promise<Uint8Array | null> {
    const { done, value } = await this.#reader.read();
    this.isOver = done;
    // A copy: whoever made the stream may still use its chunks, and the reader frees what it gets.
    return done ? null : new Uint8Array(value);
  }

  keep(): void {}

  /** The next read() tells. */
  onGone(): void {}

  cancel(): void {
    this.#reader.cancel().catch(() => undefined);
  }
}
