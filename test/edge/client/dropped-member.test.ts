// A member that is dropped before each commit works on the same records for ever.

import { expect, spyOn, test } from "bun:test";
import { Client, type Output } from "../../../edge/client/client.ts";
import { defaultEnvironment } from "../../../edge/client/environment.ts";
import { json, problem } from "./scripted-node.ts";

const records = [{ topic: "t", partition: 0, offset: 0, headers: [] }];
const receipts = [{ partition: 0, offset: 0, timestamp: 1 }];

/** Works on one record, for `workMs`. `meet` sees each request after the join, and may answer it. */
async function work(
  meet: (verb: string, pass: (ms: number) => Promise<void>) => unknown,
  { workMs = 2_000, ...options }: { workMs?: number; signal?: AbortSignal } = {},
) {
  let now = 0;
  const timers = new Map<() => void, number>();
  const setTimer = (ms: number, fire: () => void) => {
    timers.set(fire, now + ms);
    return () => void timers.delete(fire);
  };
  const pass = async (ms: number): Promise<void> => {
    for (const end = now + ms; now < end; await new Promise(setImmediate)) {
      now += 1_000;
      for (const [fire, at] of timers) if (at <= now && timers.delete(fire)) fire();
    }
  };
  const fetch = async (url: string): Promise<Response> => {
    const usual = { token: "t", heartbeatMs: 2_000, receipts };
    if (now === 0) return json(200, { ...usual, records });
    const own = await meet(url.split("/").at(-1)!, pass);
    return own instanceof Response ? own : json(200, usual);
  };
  const copy = (_: unknown, output: Output): Promise<void> => {
    output.send("out", { value: "x" });
    return pass(workMs);
  };
  const environment = { ...defaultEnvironment, monotonic: () => now, setTimer };
  const group = new Client(["http://one"], { fetch }, environment).group("g");
  await group.consume("t", copy, { exactlyOnce: true, idleMs: 0, workMsMax: 3_000, ...options });
}

test.each(["heartbeat", "transactions", "poll", "leave"])("a fenced %s is told", async (fenced) => {
  using warn = spyOn(console, "warn").mockReturnValue();
  const answers = [
    problem({ code: "fenced_member_epoch", status: 409, retryable: false, sideEffects: "none" }),
  ];
  await work((verb) => verb === fenced && answers.pop());
  expect(warn.mock.calls).toEqual([[expect.stringContaining("as scripted")]]);
});

test("workMsMax does not end the heartbeats of a commit that waits", async () => {
  let beats = 0;
  await work(async (verb, pass) => {
    if (verb === "heartbeat") beats += 1;
    if (verb === "transactions") await pass(20_000);
  });
  expect(beats).toBe(11);
});

test("a commit that is given up is told: its records come again", async () => {
  using warn = spyOn(console, "warn").mockReturnValue();
  await work(async (verb, pass) => {
    if (verb === "leave") void pass(10_000);
    if (verb !== "transactions") return null;
    await pass(121_000);
    return problem({
      code: "request_timed_out",
      status: 503,
      retryable: true,
      sideEffects: "none",
    });
  });
  expect(warn.mock.calls).toEqual([[expect.stringContaining("records may come again")]]);
});

/** The member is stopped while its commit is under way. */
function stopBefore(answer: Response | null): Promise<void> {
  const stop = new AbortController();
  const meet = (verb: string) => {
    if (verb !== "transactions") return null;
    stop.abort();
    return answer;
  };
  return work(meet, { signal: stop.signal });
}

test("a member that is stopped during its commit ends as the commit does", async () => {
  await stopBefore(null);
  const code = "topic_authorization_failed";
  const refused = problem({ code, status: 403, retryable: false, sideEffects: "none" });
  expect(await stopBefore(refused).catch((error: unknown) => error)).toMatchObject({ code });
});

test("a fenced commit is told though the member was stopped meanwhile", async () => {
  using warn = spyOn(console, "warn").mockReturnValue();
  const code = "fenced_member_epoch";
  await stopBefore(problem({ code, status: 409, retryable: false, sideEffects: "none" }));
  expect(warn.mock.calls).toEqual([[expect.stringContaining(code)]]);
});

test("a poll that has failed through all its retries is told, and is no idleness", async () => {
  using warn = spyOn(console, "warn").mockReturnValue();
  const code = "request_timed_out";
  const working = work(async (verb, pass) => {
    if (verb !== "poll") return null;
    await pass(121_000);
    void pass(10_000);
    return problem({ code, status: 503, retryable: true, sideEffects: "none" });
  });
  expect(await working.catch((error: unknown) => error)).toMatchObject({ code });
  expect(warn.mock.calls).toEqual([[expect.stringContaining(code)]]);
});

test.each(["poll", "transactions"])("a member leaves, once, if %s is refused", async (refused) => {
  const verbs: string[] = [];
  const failure = await work((code) => {
    verbs.push(code);
    const facts = { code, status: 409, retryable: false, sideEffects: "none" } as const;
    return verbs.includes(refused) && problem(facts);
  }).catch((error: unknown) => error);
  expect(failure).toMatchObject({ code: refused });
  expect(verbs.slice(-2)).toEqual([refused, "leave"]);
});

test("work that outlasts workMsMax is told before it ends: it may never end", async () => {
  using warn = spyOn(console, "warn").mockReturnValue();
  await work(() => null, { workMs: 20_000 });
  expect(warn.mock.calls).toEqual([[expect.stringContaining("workMsMax")]]);
});

test("the wait for a heartbeat's answer counts towards the next one", async () => {
  let now = 0;
  const timers = new Map<() => void, number>();
  const setTimer = (ms: number, fire: () => void) => {
    timers.set(fire, ms);
    return () => void timers.delete(fire);
  };
  const answerMs = [0, 2_000, 11_000, 0];
  const fetch = () => {
    now += answerMs.shift() ?? 0;
    return Promise.resolve(json(200, { token: "t", heartbeatMs: 5_000, records }));
  };
  const environment = { ...defaultEnvironment, monotonic: () => now, setTimer };
  const member = new Client(["http://one"], { fetch }, environment).group("g").consume("t");
  await member.next();
  const waits: number[] = [];
  while (waits.length < 4) {
    const [[fire, ms]] = timers;
    timers.delete(fire);
    waits.push(ms);
    now += ms;
    fire();
    await new Promise(setImmediate);
  }
  await member.return();
  expect(waits).toEqual([5_000, 3_000, 0, 5_000]);
});
