// An HTTP exchange as the door sees it, in whichever version of HTTP it came.
//
// Why not the web's Request and Response: on Bun the two and their headers cost 5 us a request, and tell nothing of what
// waits in a socket.

import type { Secured } from "../../src/sockets/tls.ts";

/** Lower-case names. A name that came twice has its values joined by ", ". */
export type HeaderTable = Readonly<Record<string, string>>;

export interface HttpRequest {
  readonly method: string;
  /** Path and query as they were sent, percent-encoding and all. */
  readonly target: string;
  readonly headers: HeaderTable;
  /** null: there is none. */
  readonly body: HttpBody | null;
  /** Of the caller; "" where the server does not tell. */
  readonly ip: string;
  /** Whose share of the node's time and memory it takes: networkOf(ip). */
  readonly address: string;
  /** false: by HTTP/1.0, where a streamed answer that breaks off looks whole unless it has a `content-length`. */
  readonly takesChunks?: boolean | undefined;
  /** Left out: it came in plain text. */
  readonly secured?: Secured | undefined;
  /** Its credential was right: from now on its connection does not make room for strangers (src/sockets/crowd.ts). */
  readonly loggedIn?: (() => void) | undefined;
  /** An earlier request of its connection has called that. */
  readonly isLoggedIn?: boolean | undefined;
  /** Aborts when the caller leaves before its answer is whole. Made when it is first asked for. */
  readonly signal: AbortSignal;
}

export interface HttpBody {
  /** Too many uploads wait (upload-queue.ts): its request is to be refused before it begins. */
  readonly hasNoRoom?: boolean;
  /** All of it, when it is here and nothing was taken; null: read() brings it. Owned by the caller. */
  whole(): Uint8Array | null;
  /** The next bytes, owned by the caller; null at the end. Rejects when the body breaks off. */
  read(): Promise<Uint8Array | null>;
  /** So many bytes of what was read are still with the reader: they count as held for the caller. */
  keep(bytes: number): void;
  /** Called when the caller is gone for good, also while nobody reads. One listener. */
  onGone(listener: () => void): void;
  /** No more of it is wanted: a pending read() settles with null. Idempotent. */
  cancel(): void;
}

export interface HttpAnswer {
  readonly status: number;
  readonly headers: HeaderTable;
  /** A stream is read no faster than the caller takes it, and cancelled when the caller leaves. Its chunks are given
   *  away: the server frees them. */
  readonly body: string | Uint8Array | ReadableStream<Uint8Array> | LiveBody | null;
  /** Called at most once: the server has broken it off to make room, or the connection was gone before it. Only by HTTP/1. */
  readonly withheld?: () => void;
}

/** A body that is written as things happen, until one of both sides ends it. Called once the head has gone out, if the
 *  caller is still there. An event costs one write; through a stream that is read it cost twice as much. */
export type LiveBody = (line: LiveLine) => LiveSource;

export interface LiveLine {
  /** Whether all of it has gone out; else drained() follows. The bytes must never change afterwards: the same array, written
   *  to many lines, is framed once. */
  write(bytes: Uint8Array): boolean;
  /** Once; what was written still goes out. */
  end(): void;
}

export interface LiveSource {
  /** Behind the status 101: what the caller sends, borrowed. Returns how many of the bytes it has used; the others come again. */
  receive?(input: Uint8Array): number;
  /** All that was written has gone out. */
  drained(): void;
  /** The caller is gone: nothing may be written any more. */
  left(): void;
}

export type Answering = HttpAnswer | Promise<HttpAnswer>;
