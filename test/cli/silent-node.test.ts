import { expect, test } from "bun:test";
import { Client } from "../../src/cli/client.ts";
import { switchMirror } from "../../src/cli/mirror.ts";
import { nextTurn } from "../../src/world.ts";
import { StillWorld } from "../world/virtual-world.ts";
import { runLine } from "./memory-terminal.ts";

/** What a request has come to after a minute, when only the URLs that match answer. */
async function outcomeOf(url: string, answering: RegExp, body?: ReadableStream) {
  const world = new StillWorld();
  const hung: RequestInit[] = [];
  const fetch = (asked: string, init: RequestInit): Promise<Response> =>
    answering.test(asked)
      ? Promise.resolve(new Response((asked.endsWith("topics") && body) || "{}"))
      : new Promise(() => void hung.push(init));
  let told = "waits";
  new Client({ url, fetch }, world).ask("/v1/topics").then(
    () => (told = "answered"),
    (fault: unknown) => (told = String(fault)),
  );
  for (let second = 0; second < 60; second++) {
    await nextTurn(world);
    world.advance(1_000);
  }
  return { told, open: hung.filter(({ signal }) => !signal?.aborted).length };
}

test("a command gives up a node that hangs, and leaves no request open", async () => {
  const { told, open } = await outcomeOf("http://hung", /none/);
  expect(told).toContain("No answer from http://hung (silent for 20 s)");
  expect(open).toBe(0);
});

test("a command goes on at the next node when one hangs", async () => {
  expect((await outcomeOf("http://first,http://second", /second/)).told).toBe("answered");
});

test("a command waits for the long work of a node that lives, also below a proxy's prefix", async () => {
  expect(await outcomeOf("http://busy/log", /log\/livez/)).toEqual({ told: "waits", open: 1 });
});

test("a command gives up a node that hangs in the middle of an answer", async () => {
  const { told, open } = await outcomeOf("http://hung", /topics/, new ReadableStream());
  expect(told).toStartWith("Failure: No answer from http://hung (silent for 20 s)");
  expect(open).toBe(0);
});

test("a command waits for the rest of an answer while its node lives", async () => {
  expect((await outcomeOf("http://slow", /slow/, new ReadableStream())).told).toBe("waits");
});

test("a node that was never asked is not said to give no answer", async () => {
  const client = new Client({
    url: "http://a,http://b",
    fetch: () => Promise.reject(new Error("reset")),
  });
  const told = await client.ask("/v1/topics", { method: "POST" }).catch(String);
  expect(told).toContain("No answer from http://a (reset)");
  expect(await client.ask("/v1/topics").catch(String)).toContain("http://a, http://b (reset)");
});

test.each(["http://me:secret@host", "me:sec,ret@host", "ftp://me:secret@host"])(
  "%s is refused in one line without its password",
  async (url) => {
    expect((await runLine(`status --url ${url}`)).err).toBe(
      "rivulet: The node's URL takes no user or password. Give a key by RIVULET_TOKEN or --token-file FILE",
    );
  },
);

const goneAfterSwitch = async (url: string) =>
  url.endsWith("/switch") ? Response.json({ topics: ["t"] }) : Promise.reject(new Error("gone"));

test("a switch whose node stops answering says that it has begun", async () => {
  const options = { url: "http://hung", fetch: goneAfterSwitch, ca: null, backTokenFile: null };
  const told = await switchMirror({ options, positionals: ["dr"] } as never).catch(String);
  expect(told).toMatch(/No answer.*The switch has begun/s);
});
