// A client that speaks Kafka's protocol byte by byte: for what no real client does.

import { connect, type Socket } from "node:net";
import { Buffer } from "node:buffer";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import { apis } from "../../src/kafka/api-table.ts";
import type { Api } from "../../src/kafka/api.ts";
import {
  compileDecoder,
  compileEncoder,
  type Decode,
  type Encode,
} from "../../src/schema/compiler.ts";
import type { Fields } from "../../src/schema/field.ts";
import { WireReader } from "../../src/schema/wire-reader.ts";
import { WireWriter } from "../../src/schema/wire-writer.ts";

export interface Asked {
  readonly name: string;
  readonly version: number;
  readonly body: Readonly<Record<string, unknown>>;
  readonly correlationId?: number;
}

/** The row of an API by Kafka's name. */
export function apiNamed(name: string): Api {
  const found = apis.find((api) => api.name === name);
  if (found === undefined) throw new Error(`No API is named ${name}`);
  return found;
}

const codecs = new Map<
  string,
  { readonly encode: Encode<Fields>; readonly decode: Decode<Fields> }
>();

/** Of requests and of answers; compiled once, for benches ask through this client. */
function codecOf({ name, flexible, request, response }: Api, version: number) {
  const of = { version, isFlexible: version >= flexible };
  const key = `${name} ${version}`;
  const codec = codecs.get(key) ?? {
    encode: compileEncoder(request, of),
    decode: compileDecoder(response, of),
  };
  codecs.set(key, codec);
  return codec;
}

/** A whole request, length included. */
export function requestBytes({ name, version, body, correlationId = 1 }: Asked): Buffer {
  const api = apiNamed(name);
  const isFlexible = version >= api.flexible;
  const writer = new WireWriter();
  writer.int16(api.key);
  writer.int16(version);
  writer.int32(correlationId);
  writer.string("test", false);
  if (isFlexible) writer.int8(0);
  codecOf(api, version).encode(writer, body);
  return framed(Buffer.concat(writer.take()));
}

export function framed(body: Buffer): Buffer {
  const length = Buffer.alloc(4);
  length.writeInt32BE(body.length);
  return Buffer.concat([length, body]);
}

export class WireClient implements AsyncDisposable {
  readonly #socket: Socket;
  #input = Buffer.alloc(0);
  /** Behind the input; joined to it once for a whole answer. */
  readonly #chunks: Buffer[] = [];
  #chunkBytes = 0;
  #isClosed = false;
  #news = Promise.withResolvers<void>();

  private constructor(socket: Socket) {
    this.#socket = socket;
    const tell = (): void => {
      this.#news.resolve();
      this.#news = Promise.withResolvers();
    };
    socket.on("data", (bytes: Buffer) => {
      this.#chunks.push(bytes);
      this.#chunkBytes += bytes.length;
      tell();
    });
    socket.on("error", () => undefined);
    socket.on("close", () => {
      this.#isClosed = true;
      tell();
    });
  }

  static async connect(address: string, tls?: ConnectionOptions): Promise<WireClient> {
    const [host, port] = address.split(":");
    const place = { host, port: Number(port), noDelay: true };
    const socket = tls === undefined ? connect(place) : connectTls({ ...place, ...tls });
    const client = new WireClient(socket);
    await new Promise<void>(
      (resolve) => void socket.once(tls === undefined ? "connect" : "secureConnect", resolve),
    );
    return client;
  }

  /** Resolves when the bytes have left. */
  async send(bytes: Uint8Array): Promise<void> {
    await new Promise<void>((resolve) => void this.#socket.write(bytes, () => resolve()));
  }

  /** The next answer, length taken off; null: the connection was closed instead. */
  async frame(): Promise<Buffer | null> {
    for (;;) {
      if (this.#input.length < 4) this.#join();
      const length = this.#input.length < 4 ? Infinity : this.#input.readInt32BE(0);
      if (this.#input.length + this.#chunkBytes >= length + 4) {
        this.#join();
        const frame = this.#input.subarray(4, 4 + length);
        this.#input = this.#input.subarray(4 + length);
        return frame;
      }
      if (this.#isClosed) return null;
      await this.#news.promise;
    }
  }

  /** Everything that came until the node closed the connection. */
  async untilClosed(): Promise<string> {
    while (!this.#isClosed) await this.#news.promise;
    this.#join();
    return this.#input.toString("latin1");
  }

  #join(): void {
    if (this.#chunkBytes > 0) this.#input = Buffer.concat([this.#input, ...this.#chunks.splice(0)]);
    this.#chunkBytes = 0;
  }

  /** Asks and reads the answer; throws when the connection ends instead. */
  async ask(asked: Asked): Promise<Record<string, unknown>> {
    await this.send(requestBytes(asked));
    const frame = await this.frame();
    if (frame === null) throw new Error(`${asked.name} was answered by the end of the connection`);
    return answerOf(asked, frame);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#socket.destroy();
    await this.untilClosed();
  }
}

/** The answer in a frame, its correlation id beside it. */
export function answerOf({ name, version }: Asked, frame: Buffer): Record<string, unknown> {
  const api = apiNamed(name);
  const isFlexible = version >= api.flexible;
  const reader = new WireReader(frame);
  const correlationId = reader.int32();
  if (isFlexible && name !== "ApiVersions") reader.skipTags();
  const answer = codecOf(api, version).decode(reader);
  if (reader.left !== 0) throw new Error(`${reader.left} bytes are left behind the answer`);
  return { correlationId, ...answer };
}
