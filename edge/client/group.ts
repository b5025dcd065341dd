// Consumer groups as a program uses them: records of one or more topics, shared with everybody in the group.

import { encode, type Encoded } from "./atomic.ts";
import { GroupConsumer, type GroupOptions, type GroupTopics } from "./group-consumer.ts";
import type { GroupRecord } from "./group-record.ts";
import type { NewRecord } from "./new-record.ts";
import { refuseUnknown } from "./options.ts";
import { readerOptions } from "./reading.ts";
import type { Transport } from "./transport.ts";

/** What a handler writes exactly once. */
export interface Output {
  /** Nothing is sent yet: the records are committed with the group's progress, unless the handler throws. */
  send(topic: string, records: NewRecord | readonly NewRecord[]): void;
}

type Handler = (record: GroupRecord, output: Output) => unknown;
type Options = GroupOptions & { readonly exactlyOnce?: boolean };

export class Group {
  readonly #transport: Transport;
  readonly #name: string;

  constructor(transport: Transport, name: string) {
    this.#transport = transport;
    this.#name = name;
  }

  /** The group's next records, one by one. Asking for the next one says that the one before is done. */
  consume(topics: GroupTopics, options?: GroupOptions): GroupConsumer;
  /** What the handler sends to `output` and the group's progress are one atomic commit, once a poll. After a failure the handler
   *  may see a record again, but committed readers see its output once. */
  consume(
    topics: GroupTopics,
    handler: Handler,
    options: GroupOptions & { readonly exactlyOnce: true },
  ): Promise<void>;
  /** Calls the handler with each record. Resolves when it was stopped, or is idle; rejects with what the handler throws: that
   *  record comes again, here or elsewhere. */
  consume(
    topics: GroupTopics,
    handler: (record: GroupRecord) => unknown,
    options?: GroupOptions,
  ): Promise<void>;
  consume(
    topics: GroupTopics,
    first: Options | Handler = {},
    options: Options = {},
  ): GroupConsumer | Promise<void> {
    refuseUnknown(typeof first === "function" ? options : first, [
      ...readerOptions,
      "idleMs",
      "sessionTimeoutMs",
      "workMsMax",
      "maxRecords",
      "onGap",
      "exactlyOnce",
    ]);
    const of = { group: this.#name, topics };
    if (typeof first === "function")
      return handleEach(new GroupConsumer(this.#transport, of, options), first, options);
    if (first.exactlyOnce) throw new TypeError("exactlyOnce wants a handler");
    return new GroupConsumer(this.#transport, of, first);
  }
}

async function handleEach(
  consumer: GroupConsumer,
  handler: Handler,
  { exactlyOnce }: Options,
): Promise<void> {
  for await (const record of consumer) {
    if (!exactlyOnce) {
      await (handler as (record: GroupRecord) => unknown)(record);
      continue;
    }
    const sent: Encoded[] = [];
    let isOver = false;
    await handler(record, {
      send(topic, records) {
        if (isOver) throw new TypeError("Cannot send: the handler has returned");
        for (const one of [records].flat()) sent.push(encode({ ...one, topic }));
      },
    });
    isOver = true;
    consumer.finishWith(sent);
  }
}
