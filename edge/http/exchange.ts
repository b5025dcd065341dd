// A request under way, as its connection hands it to whoever answers.

import type { Wire } from "../../src/sockets/listen.ts";
import type { IncomingBody } from "./incoming-body.ts";
import type { HeaderTable, HttpRequest } from "./message.ts";
import type { RequestHead } from "./request-head.ts";

type Sender = Pick<Exchange, "ip" | "address" | "secured" | "loggedIn" | "isLoggedIn">;

export class Exchange implements HttpRequest {
  readonly head: RequestHead;
  readonly body: IncomingBody | null;
  readonly ip: string;
  readonly address: string;
  readonly secured: Wire["secured"];
  readonly loggedIn: () => void;
  readonly isLoggedIn: boolean;
  #left: AbortController | null = null;
  #hasLeft = false;

  constructor(head: RequestHead, body: IncomingBody | null, sender: Sender) {
    this.head = head;
    this.body = body;
    this.ip = sender.ip;
    this.address = sender.address;
    this.secured = sender.secured;
    this.loggedIn = sender.loggedIn;
    this.isLoggedIn = sender.isLoggedIn;
  }

  get method(): string {
    return this.head.method;
  }
  get target(): string {
    return this.head.target;
  }
  get headers(): HeaderTable {
    return this.head.headers;
  }
  get takesChunks(): boolean {
    return this.head.takesChunks;
  }

  get signal(): AbortSignal {
    this.#left ??= new AbortController();
    if (this.#hasLeft) this.#left.abort();
    return this.#left.signal;
  }

  leave(): void {
    this.#hasLeft = true;
    this.#left?.abort();
  }
}
