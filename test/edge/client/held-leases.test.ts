import { expect, spyOn, test } from "bun:test";
import type { Client } from "../../../edge/client/client.ts";
import { defaultEnvironment } from "../../../edge/client/environment.ts";
import { leaseOnce } from "../../../edge/client/queues.ts";

test("leases are extended between handlers that leave no turn to a timer", async () => {
  let now = 0;
  using _clock = spyOn(defaultEnvironment, "monotonic").mockImplementation(() => now);
  const happened: string[] = [];
  const records = [0, 1].map((offset) => ({ offset, lease: `l${offset}`, value: "", headers: [] }));
  const ask = ({ path }: { readonly path: string }) => {
    happened.push(path.split("/").at(-1)!);
    return Promise.resolve({ records, leaseMs: 30, failed: [] });
  };
  await leaseOnce({ ask } as unknown as Client, { group: "g", topics: ["t"] }, ({ lease }) => {
    happened.push(lease);
    now += 20;
  });
  expect(happened.slice(0, happened.indexOf("l1"))).toContain("extend");
});
