// The web platform's Request and Response on one side, the door's own exchange on the other: for who puts the door behind a
// `fetch` handler of their own.

import type {
  Answering,
  HeaderTable,
  HttpAnswer,
  HttpBody,
  HttpRequest,
  LiveBody,
  LiveSource,
} from "./message.ts";

/** A Request does not tell its caller's address. */
export function requestOf(request: Request): HttpRequest {
  const { url, method } = request;
  const start = url.indexOf("/", url.indexOf("://") + 3);
  const hash = url.indexOf("#", start);
  const headers = headersOf(request);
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
export async function responseOf(request: HttpRequest, answering: Answering): Promise<Response> {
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

/** A live body as a stream that has room for one piece. */
export function sendable(body: HttpAnswer["body"]): Exclude<HttpAnswer["body"], LiveBody> {
  if (typeof body !== "function") return body;
  let source: LiveSource;
  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        source = body({
          write(bytes) {
            controller.enqueue(bytes);
            return (controller.desiredSize ?? 0) > 0;
          },
          end: () => controller.close(),
        });
      },
      pull: () => source.drained(),
      cancel: () => source.left(),
    },
    { highWaterMark: 1 },
  );
}

async function unread(body: HttpAnswer["body"]): Promise<null> {
  if (body instanceof ReadableStream) await body.cancel();
  return null;
}

/** Bun can give all headers at once; elsewhere they are walked. */
function headersOf(request: Request): HeaderTable {
  const headers = request.headers as Headers & { toJSON?(): Record<string, string> };
  return headers.toJSON?.() ?? Object.fromEntries(headers);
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

  /** These servers do not tell what they hold, so a sum would say little. */
  keep(): void {}

  /** The next read() tells. */
  onGone(): void {}

  cancel(): void {
    this.#reader.cancel().catch(() => undefined);
  }
}
