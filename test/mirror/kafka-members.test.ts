// A consumer of kafkajs, which is a member of a classic group, at a mirror's target while the commands switch.

import { expect, test } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { runLine } from "../cli/memory-terminal.ts";
import { startSecureNode, type SecureNode } from "../security/secure-node.ts";

const kafkaOf = ({ kafka }: SecureNode) =>
  new Kafka({ brokers: [kafka], logLevel: logLevel.NOTHING });

async function run({ url }: SecureNode, line: string, input = "") {
  const options = { input, onPause: () => Bun.sleep(50), env: { RIVULET_URL: url } };
  const { code, out, err } = await runLine(line, options);
  return { code, said: out + err };
}

async function until(node: SecureNode, line: string, wanted: RegExp): Promise<void> {
  while (!wanted.test((await run(node, line)).said)) await Bun.sleep(50);
}

/** Resolves once the member of "g" has committed the end of t. */
async function readAll(node: SecureNode) {
  const consumer = kafkaOf(node).consumer({ groupId: "g", maxWaitTimeInMs: 100 });
  const values: string[] = [];
  const committed = new Promise((done) => consumer.on(consumer.events.END_BATCH_PROCESS, done));
  await consumer.subscribe({ topic: "t", fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ message }) => void values.push(String(message.value)),
  });
  await committed;
  await consumer.commitOffsets([{ topic: "t", partition: 0, offset: "3" }]);
  return { values, [Symbol.asyncDispose]: () => consumer.disconnect() };
}

test("a member stops a switch from beginning, and is named by one that has stopped the source", async () => {
  await using a = await startSecureNode({ auth: { mode: "off" } });
  await using b = await startSecureNode({ auth: { mode: "off" } });
  const resetSource = async (offset: number) =>
    expect(await run(a, `groups reset g --topic t --to ${offset}`)).toMatchObject({ code: 0 });
  await run(a, "topics create t --partitions 1");
  await run(a, "produce t", "x\ny\nz\n");
  await run(b, `mirror create dr --topics t --from ${a.url}`);
  await until(b, "mirror status dr", /t +mirroring +0 +0/);
  {
    await using _member = await readAll(b);
    await resetSource(1);
    expect((await run(b, "mirror switch dr")).said).toMatch(/Cannot switch: .*: g\. Stop/);
    await until(b, "mirror status dr", /may be further here[^]*g +t +0 +1/);
  }

  // An open transaction keeps the switch between the release and the takeover.
  const createPartitioner = Partitioners.DefaultPartitioner;
  const producer = kafkaOf(a).producer({ transactionalId: "p", createPartitioner });
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic: "t", messages: [{ value: "open" }] });
  const switched = run(b, "mirror switch dr");
  await until(a, "mirror status dr", /\nt +/);
  await using member = await readAll(b);
  expect(member.values).toEqual(["y", "z"]);
  await resetSource(0);
  await transaction.abort();
  await producer.disconnect();
  const named = /were not moved back[^]*g +t +0 +0/;
  expect(await switched).toEqual({ code: 1, said: expect.stringMatching(named) });
  expect((await run(b, "mirror status dr")).said).toMatch(named);
  expect(await run(b, "produce t", "next\n")).toMatchObject({ code: 0 });
}, 60_000);
