// Commands read the files that Notepad and Windows PowerShell's `>` write.

import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runLine } from "./memory-terminal.ts";

const folder = mkdtempSync(join(tmpdir(), "rivulet-windows-"));
afterAll(() => rmSync(folder, { recursive: true }));

describe.each(["utf8", "utf16le"] as const)("in %s with a byte order mark", (encoding) => {
  function fileOf(name: string, line: string): string {
    writeFileSync(join(folder, name), `\uFEFF${line}\r\n`, encoding);
    return join(folder, name);
  }

  test.each([
    '{"topic":"café"}',
    "topic=café",
    "# In C:\\data\\\r\ntopic=ca\\\r\n  fé",
    "a=C:\\\\\r\nb=\\\r\n#\\\r\n\r\ntopic=café",
  ])("a token and the settings %j are sent", async (settings) => {
    const sent: unknown[] = [];
    using node = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        sent.push(request.headers.get("authorization"), await request.text());
        return new Response(null, { status: 400 });
      },
    });
    const files = `${fileOf("settings", settings)} --token-file ${fileOf("token", "abc")}`;
    await runLine(`connect create c ${files} --url ${node.url.origin}`);
    expect(sent).toEqual(["Bearer abc", expect.stringContaining('"topic":"café"')]);
  });

  test.each([
    ["connect create c FILE", "topic=café"],
    ["connect preview FILE", "topic=café"],
    ["connect offsets c FILE", '{"offsets":["café"]}'],
    ["sql --file FILE", "DESCRIBE `café`;"],
    ["keys add k --public FILE", "BEGIN PUBLIC KEY café"],
  ])("%s reads a file, and standard input for -", async (line, text) => {
    const sent: string[] = [];
    using node = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        sent.push(await request.text());
        return new Response(null, { status: 400 });
      },
    });
    const file = fileOf("given", text);
    for (const name of [file, "-"])
      await runLine(`${line.replace("FILE", name)} --url ${node.url.origin}`, {
        input: readFileSync(file),
      });
    expect(sent).toEqual([expect.stringContaining("café"), sent[0]]);
    expect(sent[0]).not.toContain("\uFEFF");
  });

  test("a SQL test is read from standard input", async () => {
    const script = "CREATE STREAM s (i INT) WITH (KAFKA_TOPIC='s', FORMAT='JSON');";
    const input = readFileSync(fileOf("a.sql", script));
    expect((await runLine("sql test -", { input })).out).toBe("1 passed, 0 failed\n");
  });

  test("a config file is read", async () => {
    const { out } = await runLine(
      `config --config-file ${fileOf("a.toml", 'http = "127.0.0.1:19"')}`,
    );
    expect(out).toContain("127.0.0.1:19");
  });
});
