// Names that somebody else chose stay names: in a command to paste, in a line that a script cuts up, in a URL.

import { expect, test } from "bun:test";
import { startBroker } from "../../src/testing/index.ts";
import { runArgs, runLine } from "./memory-terminal.ts";

test("a group's name cannot forge a row of the list", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders");
  await runLine(`groups reset x\ty\nbilling --topic orders --to 0 --url ${broker.url}`);
  const { out } = await runLine(`groups list --url ${broker.url}`);
  expect(out).toBe("x\\u0009y\\u000abilling\tclassic\tEmpty\n");
});

test.each([".", ".."])("the subject %s does not stand for the whole registry", async (subject) => {
  await using broker = await startBroker();
  const schema = (line: string) =>
    runLine(`schema ${line} --url ${broker.url}`, { input: '"int"' });
  await schema(`config ${subject} --compatibility NONE`);
  expect((await schema("config")).out).toBe("compatibilityLevel=BACKWARD\n");
  expect(await schema(`register ${subject} - --type avro`)).toMatchObject({ code: 0 });
  expect((await schema("list")).out).toStartWith(`${subject} `);
  expect(await schema(`delete ${subject}`)).toMatchObject({ code: 0 });
});

test("a topic's subject is one word of the command that a refused writer is told", async () => {
  await using broker = await startBroker();
  await runLine(`topics create orders --set value.schema.subject=$(id) --url ${broker.url}`);
  const answer = await fetch(`${broker.url}/v1/topics/orders/records`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ records: [{ valueJson: 1 }] }),
  });
  expect(await answer.text()).toContain("rivulet schema register '$(id)' FILE");
});

test("a connector's name is one word of the command that comes next", async () => {
  using node = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json({}) });
  const args = ["connect", "create", "a; id", "--set", "connector.class=http"];
  const { err } = await runArgs([...args, "--url", node.url.origin]);
  expect(err).toEndWith("rivulet connect status 'a; id'");
});
