// A long list as an answer: its text is made piece by piece, in steps, as it is read.
//
// Why: names stand in it many times. The metrics of 19,800 partitions took 523 MB as one text.
//
// Promise: a short one is an ordinary answer. What a long one is made from is counted until its end; one that has to make room
// breaks off, and never looks whole.

import { encodeUtf8All } from "../../src/bytes/unicode.ts";
import { Fault } from "../../src/errors.ts";
import type { Member } from "../../src/sockets/crowd.ts";
import type { HttpAnswer } from "../http/message.ts";
import type { ChunkEncoder } from "./content-encoding.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";
import { streamed } from "./streamed.ts";

const pieceChars = 262_144;
/** Of a partition, a member or a topic as an object, about. */
const itemBytes = 128;

export interface Listing {
  /** Each is made when it is asked for ... */
  readonly texts: Iterator<string>;
  /** ... from so many objects. */
  readonly items: number;
}

interface Piece {
  readonly text: string;
  readonly isLast: boolean;
}

/** 200 with these texts. */
export function answerListing(call: RouteContext, type: string, listing: Listing): HttpAnswer {
  const first = nextPiece(listing);
  if (first.isLast) return respond(call.context, { status: 200, type }, first.text);
  const source = new ListingSource(call, listing, first);
  return streamed(call, type, new ReadableStream<Uint8Array>(source, { highWaterMark: 0 }));
}

class ListingSource implements Member {
  readonly address: string;
  readonly #call: RouteContext;
  readonly #encoder: ChunkEncoder | null;
  readonly #heldBytes: number;
  /** null: it was let go. */
  #listing: Listing | null;
  #first: Piece | null;

  constructor(call: RouteContext, listing: Listing, first: Piece) {
    const { context, services } = call;
    this.address = context.request.address;
    this.#call = call;
    this.#listing = listing;
    this.#first = first;
    this.#heldBytes = pieceChars + listing.items * itemBytes;
    this.#encoder = services.encoders.open(context.headers["accept-encoding"]);
    if (this.#encoder !== null) call.setHeader("content-encoding", this.#encoder.encoding);
    services.listings.take(this, this.#heldBytes);
  }

  async pull(controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> {
    try {
      await this.#call.step();
      const { text, isLast } = this.#first ?? nextPiece(this.#kept());
      this.#first = null;
      const bytes = encodeUtf8All([text]);
      const encoded = await (isLast ? this.#encoder?.end(bytes) : this.#encoder?.encode(bytes));
      // An encoder that was closed meanwhile has given only a part.
      this.#kept();
      controller.enqueue(encoded ?? bytes);
      if (!isLast) return this.#call.services.listings.take(this, this.#heldBytes);
      controller.close();
      this.drop();
    } catch (thrown) {
      this.drop();
      throw thrown;
    }
  }

  cancel(): void {
    this.drop();
  }

  drop(): void {
    this.#listing = null;
    this.#first = null;
    this.#encoder?.close();
    this.#call.services.listings.leave(this);
  }

  #kept(): Listing {
    if (this.#listing === null) throw new Fault("overloaded", "A list has made room for others");
    return this.#listing;
  }
}

function nextPiece({ texts }: Listing): Piece {
  let text = "";
  while (text.length < pieceChars) {
    const next = texts.next();
    if (next.done === true) return { text, isLast: true };
    text += next.value;
  }
  return { text, isLast: false };
}
