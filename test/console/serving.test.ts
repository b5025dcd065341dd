import { afterAll, expect, spyOn, test } from "bun:test";
import { zlib } from "../../edge/server/content-encoding.ts";
import { startBroker } from "../../src/testing/index.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());

test("a browser at / is sent to the console, and anybody at /console", async () => {
  for (const [path, accept] of [
    ["/", "text/html,*/*"],
    ["/console", "*/*"],
  ]) {
    const answer = await fetch(broker.url + path, { headers: { accept }, redirect: "manual" });
    for (const base of [broker.url, "https://proxy.example/log"]) {
      const { href } = new URL(answer.headers.get("location")!, base + path);
      expect([answer.status, href]).toEqual([302, `${base}/console/`]);
    }
  }
  expect(await (await broker.fetch("/")).json()).toMatchObject({ console: "/console/" });
});

test("every address of the console is its page, under a strict policy", async () => {
  for (const path of ["", "topics/app.js", "groups/..%2F..%2Fpackage.json"]) {
    const answer = await broker.fetch(`/console/${path}`, {
      headers: { "accept-encoding": "gzip;q=0" },
    });
    const { headers } = answer;
    expect(await answer.text()).toContain('<div id="console">');
    expect([headers.get("cache-control"), headers.get("content-encoding")]).toEqual([
      "no-cache",
      null,
    ]);
    expect(headers.get("content-security-policy")).toMatch(
      /^default-src 'none'; script-src 'self';.*frame-ancestors 'none'; require-trusted-types-for/,
    );
    expect(headers.get("content-security-policy")).not.toContain("unsafe");
  }
});

test("what is no file of it is not found", async () => {
  for (const path of ["/console/old.js", "/console/..%2Fpackage.json", "/consoles"])
    expect((await broker.fetch(path)).status).toBe(404);
  expect((await broker.fetch("/console/", { method: "POST" })).status).toBe(404);
});

test("a path of many slashes makes no large page", async () => {
  expect((await broker.fetch(`/console/${"a/".repeat(2_000)}`)).status).toBe(404);
});

test("no file is unpacked twice", async () => {
  const init = { headers: { "accept-encoding": "identity" } };
  const textOf = async (path: string) => await (await broker.fetch(path, init)).text();
  const paths = ["/console/topics/t", ...(await textOf("/console/")).match(/\/console\/[^"]+/g)!];
  const first = await Promise.all(paths.map(textOf));
  using unpack = spyOn(zlib(), "gunzipSync");
  expect(await Promise.all(paths.map(textOf))).toEqual(first);
  expect(unpack).toHaveBeenCalledTimes(0);
});

test("all of it is under 120 KB gzipped, and all but the page is cached for a year", async () => {
  const page = await (await broker.fetch("/console/")).text();
  const paths = page.match(/\/console\/[^"]+/g)!;
  expect(paths).toHaveLength(3);
  let bytes = page.length;
  for (const path of paths) {
    const answer = await fetch(broker.url + path, {
      headers: { "accept-encoding": "gzip" },
      decompress: false,
    });
    expect(answer.headers.get("cache-control")).toContain("immutable");
    bytes += (await answer.bytes()).length;
  }
  expect(bytes).toBeLessThan(120_000);
});

test.each(["/console/", "/console/topics/t/0/1", "/docs"])(
  "nothing that %s names leaves a proxy's prefix",
  async (path) => {
    const page = await (await broker.fetch(path)).text();
    const links = page.match(/(?<=(?:href|src)=")(?!#|data:)[^"]+/g)!;
    for (const link of links) {
      const { pathname } = new URL(link, `https://proxy.example/log${path}`);
      expect(pathname).toStartWith("/log/");
      expect((await broker.fetch(pathname.slice("/log".length))).status).toBe(200);
    }
  },
);
