import { expect, spyOn, test } from "bun:test";
import { Client } from "../../../edge/client/client.ts";
import { defaultEnvironment } from "../../../edge/client/environment.ts";
import { json, problem } from "./scripted-node.ts";

const failureOf = (work: Promise<unknown>) => work.catch((error: unknown) => error);

/** Its time passes as fast as it is waited for. */
function outage() {
  let now = 0;
  return {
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
}

test("while no node answers, a producer gives up what waits after two batches, as never sent", async () => {
  const environment = outage();
  const producer = new Client("http://down", {}, environment).producer({ maxCount: 1 });
  const sent = Array.from({ length: 20 }, () => producer.send("t", { value: "x" }));
  expect(await failureOf(producer.flush())).toMatchObject({ code: "connection_failed" });
  expect(Math.round(environment.monotonic() / 120_000)).toBe(2);
  expect(await failureOf(sent[1])).toMatchObject({ sideEffects: "unknown" });
  expect(await failureOf(sent[2])).toMatchObject({
    code: "connection_failed",
    sideEffects: "none",
  });
  expect(producer.bufferedBytes).toBe(0);
});

test("a member that could never join rejects when its idleMs has ended, and lets go of its signal", async () => {
  const stop = new AbortController();
  using warn = spyOn(console, "warn").mockImplementation(() => {
    if (warn.mock.calls.length > 1) stop.abort();
  });
  using added = spyOn(stop.signal, "addEventListener");
  using removed = spyOn(stop.signal, "removeEventListener");
  const group = new Client("http://down", {}, outage()).group("g");
  const working = group.consume("t", () => undefined, { idleMs: 3_000, signal: stop.signal });
  expect(await failureOf(working)).toMatchObject({ code: "connection_failed" });
  expect(removed).toHaveBeenCalledTimes(added.mock.calls.length);
});

test.each([
  ["connection_failed", true],
  ["unknown_topic_or_partition", false],
])("so does one whose commit failed and that cannot join anew: %s", async (code, isDown) => {
  const stop = new AbortController();
  using warn = spyOn(console, "warn").mockImplementation(() => {
    if (warn.mock.calls.length > 5) stop.abort();
  });
  const records = [{ topic: "t", partition: 0, offset: 0, headers: [] }];
  const answers = [json(200, { token: "t", heartbeatMs: 5_000, records })];
  const refusal = { code, status: 404, retryable: false, sideEffects: "none" } as const;
  const environment = outage();
  const fetch = async () => answers.pop() ?? (isDown ? environment.fetch() : problem(refusal));
  const group = new Client("http://one", { fetch }, environment).group("g");
  const options = { exactlyOnce: true, idleMs: 0, signal: stop.signal } as const;
  const working = group.consume("t", (_, output) => output.send("out", { value: "x" }), options);
  expect(await failureOf(working)).toMatchObject({ code });
});
