import { expect, spyOn, test } from "bun:test";
import type { LocalBroker } from "../../src/broker/local-broker.ts";
import { S2 } from "../../src/s2/s2.ts";
import { Quotas } from "../../src/security/quotas.ts";
import { nextTurn } from "../../src/world.ts";
import { openDoor } from "../edge/harness.ts";

test("a session that waits for its quota gives signs of life, which name no tail", async () => {
  const node = await openDoor({ s2: () => Promise.resolve(s2) });
  const s2: S2 = new S2(node.world, node.broker as LocalBroker);
  await using _ = { [Symbol.asyncDispose]: () => node.close() };
  const [headers, path] = [{ "s2-basin": "my-basin" }, "/compat/s2/v1/streams/s/records"];
  const send = (line: string, body: object) =>
    node.send(line, { headers, body: JSON.stringify(body) });
  await send("PUT /compat/s2/v1/basins/my-basin", { config: { create_stream_on_append: true } });
  for (const length of [1_000, 1])
    await send(`POST ${path}`, { records: Array.from({ length }, () => ({ body: "a" })) });
  const answer = await node.send(`GET ${path}?seq_num=0&count=1001`, {
    headers: { ...headers, accept: "text/event-stream" },
  });
  // Others keep the caller in debt: it waits for as much as it has found.
  using charge = spyOn(Quotas.prototype, "charge");
  charge.mockReturnValue(12_000);
  const reading = answer.text();
  while (Bun.peek.status(reading) === "pending") {
    await nextTurn(node.world);
    node.world.advance(1_000);
  }
  const text = await reading;
  expect(text.match(/(?<=^event: ).*/gm)?.join()).toBe("batch,ping,ping,batch");
  expect(text.match(/"tail"/g)).toHaveLength(1);
});

test("PUT pays for a stream that it makes, not for one that is there", async () => {
  const node = await openDoor({ s2: () => Promise.resolve(s2) });
  const s2: S2 = new S2(node.world, node.broker as LocalBroker);
  await using _ = { [Symbol.asyncDispose]: () => node.close() };
  const put = (path: string) =>
    node.send(`PUT /compat/s2/v1/${path}`, { headers: { "s2-basin": "my-basin" }, body: "{}" });
  await put("basins/my-basin");
  using charge = spyOn(Quotas.prototype, "charge");
  for (const status of [201, 200]) expect((await put("streams/s")).status).toBe(status);
  const paid = charge.mock.calls.filter(([, rate, n]) => rate === "controller_mutation_rate" && n);
  expect(paid).toHaveLength(1);
});
