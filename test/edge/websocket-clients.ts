// /v1/tail with WebSocket clients that nobody here wrote, against nodes on Bun and on Deno: Chromium, and Python's websockets.
//
//   bun test/edge/websocket-clients.ts
//
// Each follows a pattern with credits, gets a small and a large record of topics that are made meanwhile, and hears 1012 when the
// node stops. A client that cannot be had is skipped aloud.

import { join } from "node:path";
import { pythonWith } from "../clients/python.ts";
import { ClusterProcesses } from "../node/cluster-processes.ts";
import { chromiumThere, withPage } from "./client/chromium.ts";

const inBrowser = `
const told = new URLSearchParams(location.search);
const [socket, sizes] = [new WebSocket(told.get("tail")), []];
const report = (what) => fetch("/" + what, { method: "POST" });
socket.onopen = () => report("open");
socket.onmessage = ({ data }) => {
  const { records } = JSON.parse(data);
  if (!records) return;
  socket.send('{"credit":1}');
  if (sizes.push(...records.map(({ value }) => value.length)) === 2) report("whole");
};
socket.onclose = ({ code }) => report(sizes.join("-") + "-" + code);`;

const inPython = `
import json, sys, urllib.request
from websockets.sync.client import connect
from websockets.exceptions import ConnectionClosed
report = lambda what: urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[2] + "/" + what, b"")
sizes = []
with connect(sys.argv[1], proxy=None) as socket:
    assert socket.ping().wait(10)
    report("open")
    try:
        while True:
            for record in json.loads(socket.recv()).get("records", []):
                sizes.append(str(len(record["value"])))
                socket.send(['{"cre', 'dit":1}'])
                if len(sizes) == 2: report("whole")
    except ConnectionClosed as closed:
        report("-".join(sizes + [str(closed.rcvd.code)]))`;

type Client = (tail: string, page: string, done: Promise<string>) => Promise<string>;

const clients = new Map<string, Client>();
if (chromiumThere)
  clients.set("Chromium", (tail, page, done) =>
    withPage(`${page}/?tail=${encodeURIComponent(tail)}`, done),
  );
else console.log("Chromium: skipped, it is not installed");
const python = pythonWith("websockets==15.0.1");
if (typeof python === "string")
  clients.set("websockets", async (tail, page, done) => {
    const code = await Bun.spawn([python, "-c", inPython, tail, page]).exited;
    return code === 0 ? await done : `exit code ${code}`;
  });
else console.log(`websockets: skipped, ${python.why}`);

for (const runtime of ["Bun", "Deno"])
  for (const [name, client] of clients) {
    const outcome = await attempt(runtime, client);
    const isRight = outcome === "1-200000-1012";
    console.log(`${name}, a node on ${runtime}: ${isRight ? "ok" : `FAILED with ${outcome}`}`);
    if (!isRight) process.exitCode = 1;
  }

async function attempt(runtime: string, client: Client): Promise<string> {
  await using cluster = new ClusterProcesses();
  const root = join(import.meta.dir, "../..");
  const deno = [join(root, "node_modules/.bin/deno"), "run", "-A", join(root, "src/main.ts")];
  if (runtime === "Deno") cluster.program = { command: deno };
  const done = Promise.withResolvers<string>();
  using pages = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ method, url }) {
      if (method === "POST") hear(new URL(url).pathname.slice(1)).catch(done.reject);
      const headers = { "content-type": "text/html" };
      return new Response(`<script>${inBrowser}</script>`, { headers });
    },
  });
  const node = await cluster.add("--cors-origin", pages.url.origin);

  async function hear(what: string): Promise<void> {
    if (what === "whole") return void (await node.process.stop());
    if (what !== "open") return done.resolve(what);
    for (const size of [1, 200_000])
      await fetch(`${node.url}/v1/topics/t${size}/webhook`, {
        method: "POST",
        body: "é".repeat(size),
      });
  }

  const tail = `${node.url.replace("http", "ws")}/v1/tail?pattern=t.*&credit=1`;
  return await client(tail, pages.url.origin, done.promise);
}
