import { expect, test } from "bun:test";
import { costsMax } from "../../../src/sockets/turn-costs.ts";
import { TurnBudget } from "../../../src/turn-budget.ts";

test("work beyond the budget is done in later turns, and addresses take turns", async () => {
  let done = "";
  const budget = new TurnBudget(
    (work) => void setImmediate(() => ((done += "|"), work())),
    costsMax.steady,
  );
  const work = ["a", "a", "a", "a", "a", "b"].map(async (address, i) => {
    await budget.take(address, 128);
    done += `${address}${i}`;
  });
  await Promise.all(work);
  expect(done).toBe("a0a1|a2b5|a3a4");
});
