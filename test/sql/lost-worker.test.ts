// What a statement says whose Worker is lost, or does not know how its write has ended.

import { expect, spyOn, test } from "bun:test";
import { Run } from "../../src/jobs/child.ts";
import type { Step } from "../../src/jobs/messages.ts";
import { startBroker } from "../../src/testing/index.ts";
import { orders, sqlAt } from "./node-sql.ts";

test.each<Step>([
  { code: "task_unavailable", detail: "The task has ended: Its process ended with SIGKILL" },
  { code: "request_timed_out", detail: "No answer", sideEffects: "unknown" },
])(
  "an INSERT that is written and then hears %j does not say that nothing was done",
  async (step) => {
    await using broker = await startBroker();
    const sql = sqlAt(broker.url);
    await sql.rows(orders);
    // oxlint-disable-next-line typescript/unbound-method -- it is called with its own `this`
    const { hear } = Run.prototype;
    using heard = spyOn(Run.prototype, "hear");
    heard.mockImplementation(function (this: Run, message) {
      const isDone = message.type === "step" && JSON.stringify(message).includes("Inserted");
      hear.call(this, isDone ? { ...message, step } : message);
    });
    const answer = await sql.post({ sql: "INSERT INTO orders VALUES ('a', 1)" });
    expect(await broker.read("orders")).toHaveLength(1);
    expect(await answer.json()).toMatchObject({ sideEffects: "unknown" });
  },
  60_000,
);
