// The commands of docs/tokens.md, then its example in Chromium: a page tails its own orders and nobody else's.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { cpSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { bundle } from "../../edge/client/pack.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { chromiumPath } from "../console/browser/visit.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import { startSecureNode, type SecureNode } from "./secure-node.ts";

const root = join(import.meta.dirname, "../..");
const dir = mkdtempSync(join(tmpdir(), "rivulet-orders-"));
const printed: string[] = [];
let node: SecureNode;
let shop: URL;

const status = async () => (await node.send(printed[4], "GET /v1/topics/orders/records")).status;
const run = (line: string) =>
  runLine(line, { env: { RIVULET_URL: node.url, RIVULET_TOKEN: node.admin } });

beforeAll(async () => {
  shop = new URL(`http://127.0.0.1:${await sparePort()}`);
  node = await startSecureNode({ kafka: null, corsOrigins: [shop.origin] });
  const [, commands] = /```shell\n(.*?)\n```/s.exec(
    readFileSync(join(root, "docs/tokens.md"), "utf8"),
  )!;
  for (const line of commands.split("\n")) {
    const inDir = line
      .replace(/pair |--public /, `$&${dir}/`)
      .replace("--may", `--private ${dir}/shop-web.key --may`);
    const { code, out, err } = await run(inDir.replaceAll(/^rivulet |'/g, ""));
    expect(code, err).toBe(0);
    printed.push(out.trim());
  }
}, 60_000);

afterAll(async () => {
  await node.stop();
  rmSync(dir, { recursive: true });
});

test("the commands make a token that works until its subject is revoked", async () => {
  expect(await status()).toBe(200);
  await run("keys revoke shop-web --subject ann");
  expect(await status()).toBe(401);
});

test("revoke warns of a principal's name in the place of a subject", async () => {
  for (const subject of ["eve@shop-web", "User:eve", "User:eve@shop-web"])
    expect((await run(`keys revoke shop-web --subject ${subject}`)).err).toContain(
      "give --subject eve",
    );
  expect((await run("keys revoke shop-web --subject eve@example.com")).err).not.toContain("give");
});

test("mint warns of a token that lives longer than its key allows", async () => {
  const mint = `keys mint shop-web --private ${dir}/shop-web.key --subject bob --may {"do":"read","topic":"orders"}`;
  expect(await run(`${mint} --ttl 1h`)).toMatchObject({ code: 0, err: "" });
  expect(await run(`${mint} --ttl 2h`)).toMatchObject({
    code: 0,
    err: expect.stringContaining("it may live 3600 s"),
  });
});

test("a private key is its owner's alone, and is neither overwritten nor sent", async () => {
  expect(statSync(join(dir, "shop-web.key")).mode & 0o777).toBe(0o600);
  expect((await run(`keys pair ${dir}/shop-web`)).err).toContain("exists");
  expect((await run(`keys add x --public ${dir}/shop-web.key`)).err).toContain("no private one");
});

test("a signing key is listed, and revoked by its id", async () => {
  await run(`keys add other --public ${dir}/shop-web.pub`);
  const [, id] = /(\S+) +User:other/.exec((await run("keys list")).out)!;
  await run(`keys revoke ${id}`);
  expect((await run("keys list")).out).not.toContain(id);
});

if (chromiumPath === null) console.warn("SKIPPED: the example's test needs chromium");

test.skipIf(chromiumPath === null)(
  "each page sees its own orders alone, by the client and by EventSource",
  async () => {
    cpSync(join(root, "edge/client/examples/my-orders.js"), join(dir, "my-orders.mjs"));
    await Bun.write(join(dir, "node_modules/@rivulet/client/index.js"), await bundle("readable"));
    await Bun.write(
      join(dir, "node_modules/@rivulet/client/package.json"),
      '{"type":"module","exports":"./index.js"}',
    );
    const env = { RIVULET_URL: node.url, AUDIENCE: printed[2], PORT: shop.port };
    await using backend = Bun.spawn([Bun.which("node") ?? process.execPath, "my-orders.mjs"], {
      cwd: dir,
      env,
    });
    await backend.stdout.getReader().read();
    await using browser = await chromium.launch({
      executablePath: chromiumPath!,
      args: ["--disable-gpu"],
    });
    const [one, other] = [await browser.newPage(), await browser.newPage()];
    for (const page of [one, other]) await page.goto(shop.href, { timeout: 0 });
    const keys = [];
    for (const [page, count] of [
      [one, 1],
      [other, 1],
      [one, 2],
    ] as const) {
      const key = (await page.innerText("h1")).split(" ").at(-1);
      keys.push(key);
      await page.click("button");
      await page
        .locator("li")
        .nth(count - 1)
        .waitFor();
      expect(await page.locator("li").allInnerTexts()).toEqual(Array(count).fill(`${key}: tea`));
    }
    expect(keys[0]).not.toBe(keys[1]);
    const first = await other.evaluate(async (url) => {
      const headers = {
        authorization: `Bearer ${await (await fetch("/token")).text()}`,
        "content-type": "application/json",
      };
      const answer = await fetch(`${url}/v1/tickets`, {
        method: "POST",
        headers,
        body: '{"topic":"orders"}',
      });
      const source = new EventSource(`${url}${(await answer.json()).path}&from=earliest`);
      return await new Promise<string>((resolve) =>
        source.addEventListener("message", ({ data }) => resolve(data)),
      );
    }, node.url);
    expect(JSON.parse(first).key).toBe(keys[1]);
  },
  180_000,
);
