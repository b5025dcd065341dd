// A source that counts, in several parts that its tasks share out; and that misbehaves when it is told to.

import process from "node:process";
import { defineSource, int, oneOf, password, pause, text } from "../../../src/connect/index.ts";

export default defineSource({
  name: "counter",
  config: {
    topic: text({ required: true, doc: "Where the numbers go." }),
    parts: int({ default: 1, doc: "How many rows of numbers." }),
    until: int({ default: 3, doc: "Each ends before it." }),
    "pause.ms": int({ default: 0, doc: "Between two numbers." }),
    trouble: oneOf(["throw", "crash", "hoard", "spin"], { doc: "What it does instead." }),
    pin: password({ doc: "It tells everybody." }),
  },
  plan: ({ parts }) => parts,
  async *read(context) {
    const { topic, parts, until, trouble, pin } = context.config;
    context.log("info", `Process ${process.pid}, pin ${pin} of ${pin?.length}`);
    if (trouble === "throw") throw new Error(`Wrong pin ${pin}`);
    if (trouble === "crash") process.kill(process.pid, "SIGKILL");
    if (trouble === "hoard") hoard.push(new Uint8Array(400 * 2 ** 20).fill(1));
    if (trouble === "spin") for (;;);
    const { index, count } = context.task;
    const own = Array.from({ length: parts }, (_, part) => part).filter((p) => p % count === index);
    const next = new Map(
      own.map((part) => [part, Number(context.offset({ part })?.["next"] ?? 0)]),
    );
    while (!context.signal.aborted && next.values().some((n) => n < until)) {
      for (const [part, n] of next) {
        if (n >= until) continue;
        next.set(part, n + 1);
        const records = [{ topic, key: String(part), value: { part, n } }];
        yield { records, partition: { part }, offset: { next: n + 1 } };
      }
      await pause(context, context.config["pause.ms"]);
    }
  },
});

const hoard: Uint8Array[] = [];
