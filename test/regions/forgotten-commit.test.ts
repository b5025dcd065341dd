// In a cut, the region's replica has crashed and forgotten that its last records were committed. Node 4, which has no
// replica, has shown them to somebody: only that reader is held to them.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { mediaTypes } from "../../edge/contract/names.ts";
import { at, openDoors } from "./doors.ts";

setDefaultTimeout(60_000);
const topic = "/v1/topics/t";
const sessionOf = ({ headers }: { headers: Headers }) => ({
  "rivulet-session": headers.get("rivulet-session")!,
});

/** Five records are committed; the replica on node 2 knows it of two. */
async function openForgetful() {
  const doors = await openDoors();
  const { ask, write, world, cluster, restart } = doors;
  for (const count of [2, 3]) {
    await write(count);
    await world.run(500);
  }
  const sawAll = sessionOf(await ask(4, `GET ${topic}/records`));
  cluster.network.cutOff("us");
  await restart(2);
  await world.run(5_000);
  return { ...doors, sawAll };
}

const reads: readonly (readonly [path: string, headers?: Record<string, string>])[] = [
  ["records"],
  ["records?offset=1"],
  ["records?offset=1&as=raw"],
  ["records?offset=1", { accept: mediaTypes.batches }],
  ["records?last=1"],
  ["records?timestamp=0"],
  ["records?before=2"],
  ["offsets?at=0"],
  ["offsets?at=latest"],
  ["histogram"],
];

test("a session that has seen no more than is left reads on, and so does a reader without one", async () => {
  const { ask } = await openForgetful();
  const sawOne = sessionOf(await ask(4, `GET ${topic}/records?maxRecords=1`, at("local")));
  for (const session of [sawOne, {}]) {
    const { json } = await ask(4, `GET ${topic}/records?offset=1`, { ...session, ...at("local") });
    expect(json).toMatchObject({ records: [{ offset: 1 }], partitions: [{ highWatermark: 2 }] });
    const history = await ask(4, `GET ${topic}/records?maxRecords=1`, session);
    expect(history.json).toMatchObject({ records: [{ offset: 0 }] });
  }
  const beyond = await ask(4, `GET ${topic}/records?offset=5`, at("local"));
  expect(beyond.json).toMatchObject({ records: [], partitions: [{ nextOffset: 5 }] });
});

test("every read is held to its own session, though the neighbour seemed to have it all when the read began", async () => {
  const { cluster, doors, topicId, sawAll } = await openForgetful();
  const log = cluster.node(4).broker.internals.logs.log(`${topicId}/0`);
  using _ = spyOn(log, "has").mockReturnValue(true);
  const all: typeof reads = [
    ...reads.map(([path, headers]) => [`${topic}/${path}`, headers] as const),
    [`${topic}/tail`],
    [`/v1/topic-ids/${topicId}/partitions/0/blocks/0.ndjson`],
  ];
  for (const [path, more] of all) {
    const statuses: number[] = [];
    for (const session of [sawAll, { "rivulet-session": `${topicId}.0-2` }, {}]) {
      const headers = { ...more, ...session, ...at("local") };
      const asking = doors[3].fetch(new Request(`http://localhost${path}`, { headers }));
      const answer = await cluster.until(Promise.resolve(asking));
      statuses.push(answer.status);
      await answer.body?.cancel();
    }
    expect({ path, statuses }).toEqual({ path, statuses: [503, 200, 200] });
  }
});

test("tails get what is left, wait for the rest, and go on without a gap or a repeat when the cut ends", async () => {
  const { cluster, doors, world, write } = await openForgetful();
  const texts: string[] = [];
  for (const door of [doors[1], doors[3]])
    for (const start of ["from=earliest", "offset=4", "offset=5"]) {
      const request = new Request(`http://localhost${topic}/tail?${start}`);
      const { body } = await cluster.until(Promise.resolve(door.fetch(request)));
      const i = texts.push("") - 1;
      void (async () => {
        for await (const bytes of body!) texts[i] += Buffer.from(bytes).toString();
      })();
    }
  const expectAfter = async (ms: number, offsets: readonly string[]) => {
    await world.run(ms);
    const seen = texts.map((text) => text.match(/(?<="offset":)\d+|problem|gap/g)?.join() ?? "");
    expect(seen).toEqual([...offsets, ...offsets]);
  };
  await expectAfter(15_000, ["0,1", "", ""]);
  cluster.network.heal();
  await write(1);
  await expectAfter(10_000, ["0,1,2,3,4,5", "4,5", "5"]);
});

test("the client, which sends its session by itself, reads page after page and then tails", async () => {
  const { cluster, doors } = await openForgetful();
  const sessions: (string | null)[] = [];
  const client = connect("http://localhost", {
    retryMsMax: 0,
    fetch: async (url, init) => {
      const request = new Request(url, init);
      sessions.push(request.headers.get("rivulet-session"));
      return await doors[3].fetch(request);
    },
  });
  const page = { consistency: "local", maxRecords: 1 } as const;
  const first = await cluster.until(client.read("t", page));
  const second = await cluster.until(client.read("t", { ...page, from: { cursor: first.cursor } }));
  expect([...first.records, ...second.records]).toMatchObject([{ offset: 0 }, { offset: 1 }]);
  const tail = client.consume("t", { from: { cursor: first.cursor } })[Symbol.asyncIterator]();
  expect((await cluster.until(tail.next())).value).toMatchObject({ offset: 1 });
  await tail.return?.();
  expect(sessions).toEqual([null, expect.any(String), expect.any(String)]);
});
