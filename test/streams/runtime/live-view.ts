// A reader of a view's tail that does what a page does: it applies the events, and comes back with the last id.

import { sleep, systemWorld } from "../../../src/world.ts";

export interface SeenEvent {
  readonly kind: string;
  readonly rows: readonly { readonly id: string; readonly row: object | null }[];
  readonly more: boolean;
}

export interface LiveOptions<Row> {
  /** Asked for each connection. */
  readonly url: () => string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Called after each event without `more`. */
  readonly onWhole?: (rows: readonly Row[]) => void;
}

export class LiveView<Row> implements AsyncDisposable {
  readonly events: SeenEvent[] = [];
  readonly problems: { readonly code: string }[] = [];
  cursor = "";
  /** As of the last event without `more`. */
  rows: readonly Row[] = [];
  readonly #byId = new Map<string, Row>();
  readonly #options: LiveOptions<Row>;
  #end = new AbortController();
  #reading: Promise<void> = Promise.resolve();

  constructor(options: LiveOptions<Row>) {
    this.#options = options;
    this.connect();
  }

  connect(): void {
    this.#end = new AbortController();
    this.#reading = this.#keepReading(this.#end.signal);
  }

  async disconnect(): Promise<void> {
    this.#end.abort();
    await this.#reading;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.disconnect();
  }

  async #keepReading(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#read(signal).catch(() => undefined);
      if (!signal.aborted) await sleep(systemWorld, 100);
    }
  }

  async #read(signal: AbortSignal): Promise<void> {
    const headers = {
      ...this.#options.headers,
      ...(this.cursor !== "" && { "last-event-id": this.cursor }),
    };
    const answer = await fetch(this.#options.url(), { headers, signal });
    let text = "";
    for await (const piece of answer.body!.pipeThrough(new TextDecoderStream())) {
      const blocks = (text + piece).split("\n\n");
      text = blocks.pop()!;
      for (const block of blocks)
        this.#apply(
          new Map(
            Array.from(block.matchAll(/^(\w+): (.*)$/gm), ([, name, value]) => [name, value]),
          ),
        );
    }
  }

  #apply(fields: ReadonlyMap<string, string>): void {
    const kind = fields.get("event");
    if (kind === "problem") this.problems.push(JSON.parse(fields.get("data")!) as { code: string });
    if (kind !== "rows" && kind !== "changes") return;
    const event = { ...(JSON.parse(fields.get("data")!) as SeenEvent), kind };
    this.cursor = fields.get("id") ?? this.cursor;
    if (this.events.length < 1_000) this.events.push(event);
    if (kind === "rows") this.#byId.clear();
    for (const { id, row } of event.rows) {
      if (row === null) this.#byId.delete(id);
      else this.#byId.set(id, row as Row);
    }
    if (event.more) return;
    this.rows = [...this.#byId.values()];
    this.#options.onWhole?.(this.rows);
  }
}
