// The curl lines of /docs, as a shell runs them.

import { expect, test } from "bun:test";
import { curlLine, examples } from "../../edge/server/docs-examples.ts";
import { startBroker } from "../../src/testing/index.ts";

test("each line works after the one before, and the group has read everything in the end", async () => {
  await using broker = await startBroker();
  let token = "";
  for (const example of examples) {
    const line = curlLine(example, broker.url).replace("TOKEN", token);
    await using curl = Bun.spawn(["sh", "-c", `exec ${line} -si --noproxy '*'`]);
    let text = "";
    for await (const piece of curl.stdout) {
      text += new TextDecoder().decode(piece);
      if (text.includes("\ndata: ")) break;
    }
    expect(text, line).toStartWith("HTTP/1.1 200");
    token = /"token":"([^"]+)"/.exec(text)?.[1] ?? token;
  }
  const group = await (await fetch(`${broker.url}/v1/groups/docs-example`)).json();
  expect(group).toMatchObject({ members: [], partitions: [{ offset: 2, lag: 0 }] });
}, 60_000);
