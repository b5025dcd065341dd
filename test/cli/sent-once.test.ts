// When a kept connection ends, the runtimes' fetch sends a request again by itself. A second deletion takes a topic made meanwhile.

import { expect, test } from "bun:test";

const root = `${import.meta.dirname}/../..`;
const runtimes = {
  Bun: [process.execPath, "-e"],
  Deno: [`${root}/node_modules/.bin/deno`, "eval"],
};

test.each([
  ["Bun", `command.ask("/", { method: "DELETE" })`],
  ["Bun", `sdk.ask({ method: "PUT", path: "/fence", body: {}, repeatable: false })`],
  ["Deno", `command.ask("/", { method: "DELETE" })`],
  ["Deno", `command.ask("/", { method: "PATCH", body: {} })`],
  ["Deno", `sdk.fetch("/", { method: "POST", body: "{}" })`],
] as const)(
  "%s sends %s once",
  async (runtime, call) => {
    let count = 0;
    using server = Bun.listen({
      hostname: "127.0.0.1",
      port: 0,
      socket: {
        data(socket, bytes) {
          if (!bytes.includes("HTTP/1.1")) return;
          if (!bytes.includes("GET /") && ++count === 1) socket.end();
          else socket.write("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}");
        },
      },
    });
    const script = `import { connect } from "./edge/client/client.ts";
    import { Client } from "./src/cli/client.ts";
    const url = "http://127.0.0.1:${server.port}", sdk = connect(url), command = new Client({ url });
    await command.ask("/");
    await ${call}.catch(() => console.log("failed"));`;
    const env = { ...process.env, NO_PROXY: "127.0.0.1" };
    const child = Bun.spawn([...runtimes[runtime], script], { cwd: root, env });
    expect([await new Response(child.stdout).text(), count]).toEqual(["failed\n", 1]);
  },
  30_000,
);
