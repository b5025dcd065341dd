import { expect, test } from "bun:test";
import { Client } from "../../../edge/client/client.ts";
import { defaultEnvironment } from "../../../edge/client/environment.ts";

const failureOf = (work: Promise<unknown>) => work.catch((error: unknown) => error);

test("while no node answers, a producer gives up what waits after two batches, as never sent", async () => {
  let now = 0;
  const environment = {
    ...defaultEnvironment,
    monotonic: () => now,
    fetch: () => Promise.reject(new Error("down")),
    setTimer(ms: number, fn: () => void) {
      const handle = setImmediate(() => {
        now += ms;
        fn();
      });
      return () => clearImmediate(handle);
    },
  };
  const producer = new Client("http://down", {}, environment).producer({ maxCount: 1 });
  const sent = Array.from({ length: 20 }, () => producer.send("t", { value: "x" }));
  expect(await failureOf(producer.flush())).toMatchObject({ code: "connection_failed" });
  expect(Math.round(now / 120_000)).toBe(2);
  expect(await failureOf(sent[1])).toMatchObject({ sideEffects: "unknown" });
  expect(await failureOf(sent[2])).toMatchObject({
    code: "connection_failed",
    sideEffects: "none",
  });
  expect(producer.bufferedBytes).toBe(0);
});
