// What is to be computed: operators, and which feeds which. A graph holds no state and can be run any number of times.
//
//   const graph = new Graph();
//   const words = source(graph, { topic: "words", decode });
//   const counts = aggregate(words, { init: () => 0, add: (count) => count + 1 });
//   sink(emit(counts), { topic: "counts", encode });
//   const topology = new Topology(graph, new MemoryStore());
//
// Each operator is a function in a file of its own, which adds a node and gives the flow that leaves it. Nodes stand in the
// order in which they were added, so each stands behind its inputs, and those that share an input are served in that order.

import type { Change, Receiver, Window } from "./change.ts";
import type { Clock, TimeRule } from "./clock.ts";
import type { KeyBytes } from "./key-bytes.ts";
import type { InputRecord, Origin, OutputRecord, Sink, Source, View, ViewRow } from "./ports.ts";
import type { Rows } from "./store/store.ts";

export interface Named {
  /** Letters, digits, `.`, `_` and `-`; once in a graph. State is kept under it. Default: the operator and a count. */
  readonly name?: string | undefined;
}

/**
 * Which shard holds a key: that of its input "partition", the one that its "hash" names, "any" (the key has changed), or "all"
 * (a global table).
 */
export type Placement = "partition" | "hash" | "any" | "all";

/** When the windows of a windowed table take no more records. */
export interface Closing {
  /** The stream time from which on the window is closed. */
  at(window: Window): number;
  /** How much older than that its last result may be. */
  readonly delayMs: number;
}

/** What an operator says of itself. `placement` and `closing` are those of the first input unless it says otherwise. */
export interface Operator<V> extends Named {
  readonly kind: string;
  readonly inputs: readonly Flow[];
  /** An input whose changes it only keeps: they send nothing on, so their time means nothing behind it. */
  readonly silentInput?: number;
  /** For people. */
  readonly detail?: string;
  /** Present if it keeps state: the settings under which that state can be read again. */
  readonly layout?: string;
  readonly placement?: Placement;
  readonly closing?: Closing | null;
  /** How much older than stream time its results may be though no input was late. Later operators wait so much longer. */
  readonly delayMs?: number;
  /** Why it cannot run on several shards. */
  readonly needsOneShard?: string | undefined;
  /** Gives a receiver for each input. */
  start(context: Context, send: Receiver<V>): readonly Receiver<never>[];
}

/** The changes that leave a node. */
export interface Flow<V = unknown> {
  readonly graph: Graph;
  readonly name: string;
  readonly operator: Operator<V>;
  readonly placement: Placement;
  readonly closing: Closing | null;
  /** How far stream time at this node is behind that of the sources. */
  readonly lagMs: number;
}

/** What a running topology lends to an operator. */
export interface Context {
  readonly changes: "net" | "every";
  readonly time: TimeRule;
  /** The topic through which this node's changes go to other shards; undefined with one shard. */
  readonly repartitionTopic: string | undefined;
  /** State of this operator; `part` tells several apart. */
  rows<V>(part?: string): Rows<V>;
  /** Its stream time. */
  clock(onAdvance: (now: number) => void, part?: string): Clock;
  /** False for a time so far ahead that it is a mistake, which must not pass on to the results of other records. */
  isCredible(time: number): boolean;
  /** The time of a result: the later of a change's and a stored row's, if that is credible. */
  resultTime(change: Change, stored: number | undefined): number;
  /** Changes that wait for the end of the epoch; they then go to `release`, in the order in which their keys first came. */
  hold<V>(release: Receiver<V>): Pick<Rows<Change<V>>, "get" | "set">;
  /** Has `Topology.punctuate()` call back. */
  onWallClock(call: (now: number) => void): void;
  /** A record, a time or the end of an epoch is being dealt with. */
  isInStep(): boolean;
  /** Counts a record whose windows had closed: an aggregate leaves it out, a join may have forgotten its partners. */
  late(): void;
  read(from: Origin, receive: (record: InputRecord) => void): void;
  write(record: OutputRecord): void;
  show(view: string, id: KeyBytes, row: ViewRow | undefined): void;
}

export class Graph {
  readonly nodes: Flow[] = [];
  readonly sources: Source<unknown>[] = [];
  readonly sinks: Sink<never>[] = [];
  readonly views: View[] = [];

  /** Throws TypeError for a name that is taken or ill-formed, or an input of another graph. */
  add<V>(operator: Operator<V>): Flow<V> {
    const { inputs } = operator;
    const name = operator.name ?? this.#nextName(operator.kind);
    if (!/^[\w.-]{1,200}$/.test(name))
      throw new TypeError(`Cannot name a step "${name}": use letters, digits, ".", "_" and "-"`);
    if (this.#has(name)) throw new TypeError(`Cannot name a step "${name}": another has that name`);
    if (inputs.some((input) => input.graph !== this))
      throw new TypeError(`Cannot add ${name}: its inputs must belong to one app`);
    const flow: Flow<V> = {
      graph: this,
      name,
      operator,
      placement: operator.placement ?? inputs[0].placement,
      closing: operator.closing === undefined ? (inputs[0]?.closing ?? null) : operator.closing,
      lagMs: Math.max(0, ...inputs.map((input) => input.lagMs + (input.operator.delayMs ?? 0))),
    };
    this.nodes.push(flow);
    return flow;
  }

  /** The nodes at which changes go to the shard of their key: each needs a topic, if there are several shards. */
  get repartitions(): string[] {
    return this.nodes.filter(isRepartition).map(({ name }) => name);
  }

  /** Sentences that say why the graph cannot run on several shards; none if it can. */
  get needsOneShard(): string[] {
    const steps = this.nodes.flatMap(({ name, operator: { inputs, placement, needsOneShard } }) => {
      const repeats = placement !== undefined && inputs.some((one) => one.placement === "all");
      const why = repeats ? "each shard would pass on the global table" : needsOneShard;
      return why === undefined ? [] : [`${name}: ${why}`];
    });
    const globals = new Set(this.sources.flatMap(({ topic, global }) => (global ? topic : [])));
    const shared = this.sources.filter(({ topic, global }) => !global && globals.has(topic));
    const why = "it is a global table too, so each shard would read all of it";
    return [...steps, ...shared.map(({ topic }) => `${topic}: ${why}`)];
  }

  /** A line for each node with state. State may be read by a graph with the same lines; functions are not compared. */
  fingerprint(): string {
    const lines = this.nodes.filter(hasState).map((node) => {
      const { kind, layout, inputs } = node.operator;
      const origins = inputs.map((input) => originsOf(input).join(", "));
      return `${node.name}: ${kind}(${layout}) of ${origins.join(" and ")}`;
    });
    return lines.sort().join("\n");
  }

  /** A line for each of `repartitions`. With other lines, records on their way reach another step, or state lies at another shard. */
  routes(): string[] {
    const stateful = this.nodes.filter(hasState);
    return this.nodes.filter(isRepartition).map((node) => {
      const fed = stateful.filter((one) => isFedBy(one, node)).map(({ name }) => name);
      const origins = [...new Set(originsOf(node))].sort().join(", ");
      return `${node.name}: between shards, from ${origins} to ${fed.sort().join(", ") || "outputs"}`;
    });
  }

  /** A line for each node: its name, what it does, and where its input comes from. */
  describe(): string {
    const nodes = this.nodes.filter((node) => !isRepartition(node));
    const width = Math.max(...nodes.map(({ name }) => name.length));
    const lines = nodes.map(({ name, operator: { kind, detail, layout, inputs } }) => {
      const does = [kind, detail ?? layout, layout === undefined ? "" : "[state]"];
      const from = inputs.length === 0 ? "" : ` <- ${inputs.map(shownName).join(", ")}`;
      return `${name.padEnd(width)}  ${does.filter(Boolean).join(" ")}${from}`;
    });
    return lines.join("\n");
  }

  /** Counted by kind, so that a new filter does not rename the state behind it. */
  #nextName(kind: string): string {
    for (let count = 1; ; count++) if (!this.#has(`${kind}-${count}`)) return `${kind}-${count}`;
  }

  #has(name: string): boolean {
    return this.nodes.some((node) => node.name === name);
  }
}

const hasState = ({ operator }: Flow): boolean => operator.layout !== undefined;
const isRepartition = ({ operator }: Flow): boolean => operator.kind === "repartition";

/** The nearest topics and nodes with state that feed a flow. */
function originsOf({ name, operator }: Flow): string[] {
  if (operator.inputs.length === 0) return [operator.detail ?? name];
  return operator.layout === undefined ? operator.inputs.flatMap(originsOf) : [name];
}

/** With no state in between. */
function isFedBy({ operator }: Flow, origin: Flow): boolean {
  return operator.inputs.some(
    (input) => input === origin || (!hasState(input) && isFedBy(input, origin)),
  );
}

function shownName({ name, operator }: Flow): string {
  return operator.kind === "repartition" ? `${shownName(operator.inputs[0])} (by key)` : name;
}
