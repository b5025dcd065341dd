// Commands that found local.key in --data, while their node restarts and writes another.

import { expect, setDefaultTimeout, test } from "bun:test";
import { renameSync } from "node:fs";
import { join } from "node:path";
import { newFolder, startSite } from "../backup/site.ts";
import { runLine } from "./memory-terminal.ts";

setDefaultTimeout(60_000);

async function startOn(dir: string) {
  const start = (port: number) =>
    startSite({ storage: { dir }, http: { host: "127.0.0.1", port, loopback: true } });
  const node = {
    site: await start(0),
    async restart(port?: number) {
      await node.site.stop();
      node.site = await start(port ?? node.site.node.port);
    },
    [Symbol.asyncDispose]: () => node.site.stop(),
  };
  return node;
}

test("a restore goes on, also if the door opens before the folder names it", async () => {
  using folder = newFolder();
  using data = newFolder();
  await using from = await startSite();
  await from.create("t");
  await from.write("t", ["k=v"]);
  await from.allow("ann", "read", "topic", "t");
  await from.backUp(folder);
  await using to = await startOn(data.path);
  const [told, untold] = [join(data.path, "lock.json"), join(data.path, "untold")];
  async function* input() {
    await to.restart();
    renameSync(told, untold);
    yield Buffer.from("yes\n");
  }
  let announced: Promise<void> | undefined;
  const { code, err } = await runLine(`restore ${folder.path} --data ${data.path}`, {
    typed: true,
    input: input(),
    onPause: () => (announced ??= Promise.resolve(renameSync(untold, told))),
  });
  expect(code, err).toBe(0);
  expect(await to.site.read("t")).toEqual(["0 k=v"]);
});

test("so does a consumer", async () => {
  using data = newFolder();
  await using node = await startOn(data.path);
  await node.site.create("t");
  await node.site.write("t", ["k=before"]);
  const first = Promise.withResolvers<string>();
  const line = `consume t --from earliest --max 2 --data ${data.path}`;
  const ran = runLine(line, { onOut: first.resolve });
  await first.promise;
  await node.restart();
  await node.site.write("t", ["k=after"]);
  expect(await ran).toMatchObject({ code: 0, out: "before\nafter\n" });
});

test("so does a producer, whose requests go the way of all other commands'", async () => {
  using data = newFolder();
  await using node = await startOn(data.path);
  await node.site.create("t");
  async function* input() {
    await node.restart();
    yield Buffer.from("after\n");
  }
  const { code, err } = await runLine(`produce t --data ${data.path}`, { input: input() });
  expect(code, err).toBe(0);
  expect(await node.site.read("t")).toHaveLength(1);
});

test.each(["--data DIR", "--url URL --token-file DIR/local.key"])(
  "with %s, who has taken the port of a node that has moved does not get its new key",
  async (flags) => {
    using data = newFolder();
    await using node = await startOn(data.path);
    await node.site.create("t");
    const { port, url } = node.site.node;
    const heard: (string | null)[] = [];
    const refuse = ({ headers }: Request) => {
      heard.push(headers.get("authorization"));
      return new Response(null, { status: 401 });
    };
    await using cleanup = new AsyncDisposableStack();
    async function* input() {
      await node.restart(0);
      cleanup.use(Bun.serve({ hostname: "127.0.0.1", port, fetch: refuse }));
      yield Buffer.from("after\n");
    }
    const line = `produce t ${flags.replace("URL", url).replace("DIR", data.path)}`;
    const { code } = await runLine(line, { input: input() });
    expect(code).toBe(1);
    expect(heard).not.toBeEmpty();
    expect(heard).not.toContain(`Bearer ${node.site.node.security.localKey}`);
  },
);

test("a command with --token-file that begins while its node is stopped takes the new key", async () => {
  using data = newFolder();
  await using node = await startOn(data.path);
  await node.site.create("t");
  const { port, url } = node.site.node;
  await node.site.stop();
  async function* input() {
    await node.restart(port);
    yield Buffer.from("after\n");
  }
  const line = `produce t --url ${url} --token-file ${data.path}/local.key`;
  const { code, err } = await runLine(line, { input: input() });
  expect(code, err).toBe(0);
});
