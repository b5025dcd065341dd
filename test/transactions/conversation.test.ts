import { expect, test } from "bun:test";
import { startBroker } from "../../src/testing/index.ts";
import { converse, kafkaAnswers } from "./conversation.ts";

test("200 requests about transactions are answered as Kafka 4.4.0 answered them, but for one", async () => {
  await using broker = await startBroker();
  const kafka = await Bun.file(kafkaAnswers).text();
  // A commit behind an abort: Kafka Streams survives a timeout only if it hears that it is fenced (transitions.ts).
  const wanted = kafka.replace(
    "EndTxn 5, the opposite: errorCode=48",
    "EndTxn 5, the opposite: errorCode=90",
  );
  expect(await converse(broker.kafka)).toBe(wanted);
});
