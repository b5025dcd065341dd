import { describe, expect, test } from "bun:test";
import type { InputRecord, OutputRecord } from "../../src/dataflow/ports.ts";
import { readStateRow, restoreRow, type StateRow } from "../../src/dataflow/state.ts";
import { MemoryStore } from "../../src/dataflow/store/memory.ts";
import { SqliteStore } from "../../src/dataflow/store/sqlite.ts";
import type { Store } from "../../src/dataflow/store/store.ts";
import { strict } from "../../src/dataflow/store/strict.ts";
import { Topology } from "../../src/dataflow/topology.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { batchResult } from "./batch-model.ts";
import {
  appOf,
  drawing,
  drawInputs,
  drawPlan,
  isTable,
  shown,
  stepsOf,
  type Input,
  type Step,
} from "./plan.ts";

const firstSeed = Number(process.env["SEED"] ?? 1);
const scale = Number(process.env["PLANS"] ?? 1);
const disorderMax = 4;
const endOfTime = 1_000_000;

function* cases(count: number) {
  for (let seed = firstSeed; seed < firstSeed + count * scale; seed++) {
    const draw = drawing(seed);
    const plan = drawPlan(draw, { judge: "batch", graceMin: disorderMax });
    const inputs = drawInputs(draw, plan, { count: 50, disorderMax });
    yield { draw, plan, inputs, title: `seed ${seed}: ${shown(plan)}` };
  }
}

const recordOf = ({ time, ...input }: Input): InputRecord => ({
  ...input,
  timestamp: time,
  partition: 0,
  offset: 0,
  headers: [],
});

/** In the form of `batchResult`. */
function resultOf(plan: Step, outputs: readonly OutputRecord[]): string[] {
  const records = outputs as readonly (Omit<Input, "time"> & { timestamp: number })[];
  if (!isTable(plan))
    return records.map(({ key, value, timestamp }) => `${key} ${value} ${timestamp}`).sort();
  const rows = [...new Map(records.map(({ key, value }) => [key, value]))];
  return rows.flatMap(([key, value]) => (value === null ? [] : [`${key} ${value}`])).sort();
}

const stores: Record<string, { count: number; open: () => Store }> = {
  memory: { count: 500, open: () => strict(new MemoryStore()) },
  SQLite: {
    count: 60,
    open: () => new SqliteStore(openSqlite(":memory:", "rw"), { cachedRowsMax: 3 }),
  },
};

describe("random topologies give what a batch over the same records gives", () => {
  for (const [name, { count, open }] of Object.entries(stores))
    test(`in ${name}: with epochs of any size, failing steps, undone epochs and restarts from the changelog`, () => {
      for (const { draw, plan, inputs, title } of cases(count)) {
        let isFailing = false;
        const { graph } = appOf(plan, () => {
          if (isFailing) throw new Error("planted");
        });
        const options = { changes: draw(2) === 0 ? "net" : "every" } as const;
        const outputs: OutputRecord[] = [];
        const changelog: StateRow[] = [];
        let store = open();
        let topology = new Topology(graph, store, options);
        /** Now and then it fails at the last step first, and is tried again. */
        const attempt = (work: () => void): void => {
          isFailing = draw(4) === 0;
          try {
            work();
          } catch (error) {
            if (!isFailing) throw error;
            isFailing = false;
            work();
          }
          isFailing = false;
        };
        const run = (batch: readonly Input[]): void => {
          for (const input of batch) {
            attempt(() => topology.advance(input.time));
            attempt(() => topology.process(recordOf(input)));
          }
        };
        const commit = (): void => {
          const epoch = topology.endEpoch();
          expect(epoch.late, title).toBe(0);
          outputs.push(...epoch.outputs);
          changelog.push(...epoch.state);
          if (draw(2) === 0) store.commit();
        };

        for (let done = 0; done < inputs.length;) {
          const batch = inputs.slice(done, (done += 1 + draw(15)));
          if (draw(5) === 0) {
            run(batch);
            topology.undoEpoch();
          }
          run(batch);
          commit();
          if (isPrompt(plan))
            expect(resultOf(plan, outputs), title).toEqual(
              batchResult(plan, inputs.slice(0, done)),
            );
          if (draw(4) > 0) continue;
          store = open();
          for (const row of changelog) restoreRow(store, row);
          topology = new Topology(graph, store, options);
        }
        topology.advance(endOfTime);
        commit();
        expect(resultOf(plan, outputs), title).toEqual(batchResult(plan, inputs));
        expect(leftOfWindows(changelog), title).toEqual([]);
      }
    }, 600_000);

  test("on three shards, whose changes reach each other in any order", () => {
    for (const { draw, plan, inputs, title } of cases(300)) {
      const { graph } = appOf(plan);
      // What a look-up finds, and which record of a key is the last, depends on that order.
      const dependsOnOrder = stepsOf(plan).some(
        ({ op }) => op === "lookup" || op === "toTable" || op === "lookupGlobal",
      );
      if (graph.needsOneShard.length > 0 || dependsOnOrder) continue;
      const shards = [0, 1, 2].map(
        () => new Topology(graph, new MemoryStore(), { repartitionTopic: (name) => name }),
      );
      const outputs: OutputRecord[] = [];
      const queues = new Map<string, { shard: number; records: InputRecord[] }>();
      const enqueue = (record: InputRecord): void => {
        // Each input topic has a partitioner of its own.
        const bytes = Buffer.from(
          `${record.topic.startsWith("in-") ? record.topic : ""}${String(record.key)}`,
        );
        const shard = Bun.hash.crc32(bytes) % 3;
        const id = `${record.topic} ${shard}`;
        if (!queues.has(id)) queues.set(id, { shard, records: [] });
        queues.get(id)!.records.push(record);
      };
      const endEpoch = (shard: Topology): void => {
        for (const record of shard.endEpoch().outputs)
          if (record.topic === "out") outputs.push(record);
          else enqueue({ ...record, partition: 0, offset: 0, headers: [] });
      };
      const drain = (): void => {
        while (queues.size > 0) {
          const [id, { shard, records }] = [...queues][draw(queues.size)];
          for (const record of records.splice(0, 1 + draw(5))) shards[shard].process(record);
          if (records.length === 0) queues.delete(id);
          endEpoch(shards[shard]);
        }
      };

      inputs.map(recordOf).forEach(enqueue);
      drain();
      if (isPrompt(plan)) expect(resultOf(plan, outputs), title).toEqual(batchResult(plan, inputs));
    }
  }, 600_000);
});

/** No result waits for stream time. */
function isPrompt(plan: Step): boolean {
  return !stepsOf(plan).some(
    ({ op, numbers }) => op === "final" || (op === "joinStreams" && numbers[0] > 0),
  );
}

/** The rows that steps with windows still have, but for their clocks and counters. */
function leftOfWindows(changelog: readonly StateRow[]): string[] {
  const rows = new Map(
    changelog.map(readStateRow).map(({ name, key, value }) => [`${name} ${key}`, value]),
  );
  return [...rows]
    .filter(([id, value]) => value !== undefined && /^(window|joinStreams|suppress)/.test(id))
    .map(([id]) => id)
    .filter((id) => !/(time|count) $/.test(id));
}
