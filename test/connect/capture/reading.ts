// A source's task without a node: its batches are "committed" to a list, and it can be cut off and begun again.

import { ConfigError, parseConfig, type RawConfig } from "../../../src/connect/config.ts";
import type { ConnectRecord } from "../../../src/connect/data.ts";
import type { Position, Source, SourceBatch, SourceContext } from "../../../src/connect/plugin.ts";
import { systemWorld } from "../../../src/world.ts";
import { until } from "../../world/real-time.ts";

export type Row = Readonly<Record<string, unknown>>;

export interface ChangeEvent<Content = Row> {
  readonly op: string;
  readonly before: Content | null;
  readonly after: Content | null;
  readonly source: Row;
  readonly transaction: Row | null;
}

export interface RunOptions {
  /** It dies when so many batches with records are committed. */
  readonly batches?: number;
  /** It dies when its snapshot has ended, at the latest. */
  readonly snapshotOnly?: boolean;
  /** Takes the records in place of the list. */
  readonly take?: (records: readonly ConnectRecord[]) => void | Promise<void>;
  readonly preview?: boolean;
}

export class Reading implements AsyncDisposable {
  readonly records: ConnectRecord[] = [];
  readonly warnings = new Map<string, string>();
  offset: Position | null = null;
  raw: RawConfig;
  readonly #source: Source;
  #abort = new AbortController();
  #running: Promise<void> = Promise.resolve();
  #failure: unknown = null;

  constructor(source: Source, raw: RawConfig) {
    this.#source = source;
    this.raw = raw;
  }

  /** Without tombstones, heartbeats and transactions' marks. */
  events<Content = Row>(): ChangeEvent<Content>[] {
    return this.records
      .map(({ value }) => value as ChangeEvent<Content> | null)
      .filter((event) => event?.op !== undefined) as ChangeEvent<Content>[];
  }

  /** One task, from the offset, until it ends or dies. */
  async run({
    batches = Infinity,
    snapshotOnly = false,
    take,
    preview = false,
  }: RunOptions = {}): Promise<void> {
    this.#abort = new AbortController();
    let left = batches;
    for await (const batch of this.#source.read({ ...this.#context(), preview })) {
      if (this.#abort.signal.aborted) break;
      if (take === undefined) this.records.push(...batch.records);
      else await take(batch.records);
      this.#commit(batch);
      const isOver = snapshotOnly && this.offset?.snapshotTable === undefined;
      if (isOver || (batch.records.length > 0 && --left === 0)) this.#abort.abort();
    }
  }

  /** The same in the background; resolves when there is an offset. */
  async start(options?: RunOptions): Promise<this> {
    this.#failure = null;
    this.#running = this.run(options).catch((error: unknown) => void (this.#failure = error));
    await this.until(() => this.offset !== null);
    return this;
  }

  /** Throws what the task has thrown. */
  async until(look: () => boolean | Promise<boolean>): Promise<void> {
    await until(
      async () => this.#failure !== null || (await Bun.sleep(10).then(look)),
      look.toString(),
      120_000,
    );
    if (this.#failure !== null) throw this.#failure;
  }

  async stop(): Promise<void> {
    this.#abort.abort();
    await this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #commit({ offset, committed }: SourceBatch): void {
    if (offset !== undefined) this.offset = JSON.parse(JSON.stringify(offset)) as Position;
    committed?.();
  }

  #context(): SourceContext<Row> {
    const { raw, offset } = this;
    const config = parseConfig(this.#source.config, raw);
    const errors = this.#source.validate?.(config, raw) ?? {};
    if (Object.keys(errors).length > 0) throw new ConfigError(errors);
    const context = {
      config,
      raw,
      name: raw.name ?? "test",
      signal: this.#abort.signal,
      world: systemWorld,
      file: (path: string) => path,
      log: () => {},
      warn: (name: string, message: string | null) =>
        void (message === null ? this.warnings.delete(name) : this.warnings.set(name, message)),
      report: () => {},
      offset: () => offset,
    };
    return context as unknown as SourceContext<Row>;
  }
}
