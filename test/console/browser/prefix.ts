// The console and /docs behind a proxy that serves the node below /log/.

import { expect, test } from "bun:test";
import { startBroker } from "../../../src/testing/index.ts";
import { visit } from "./visit.ts";

test("no request leaves a proxy's prefix", async () => {
  await using node = await startBroker();
  await node.send("orders", { value: "rain coat" });
  const outside: string[] = [];
  using proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      if (!pathname.startsWith("/log/")) outside.push(pathname);
      const { method, headers, body, signal } = request;
      const init = {
        method,
        headers,
        body,
        signal,
        redirect: "manual",
        decompress: false,
      } as const;
      const url = node.url + pathname.replace("/log", "") + search;
      return await fetch(url, init).catch(() => new Response(null, { status: 502 }));
    },
  });
  await using user = await visit({ url: proxy.url.origin }, "/log/");
  await user.page.locator('main a[href="/log/console/topics/orders"]').first().click();
  await user.sees("main", "rain coat");
  await user.page.reload();
  await user.sees("main", "rain coat");
  await user.page.locator('a[href="/log/docs"]').click();
  await user.sees("#write .line", `${proxy.url.origin}/log/v1/topics/`);
  await user.page.locator("#write").getByRole("button", { name: "Run" }).click();
  await user.sees("#write [role=log]", '"receipts"');
  expect(outside).toEqual([]);
});
