import { expect, test } from "bun:test";
import { join } from "node:path";

const paths = [
  "/console/",
  "/docs",
  "/docs/alerts",
  "/v1/webhooks",
  "/compat/ksql/info",
  "/compat/s2/v1/basins",
  "/compat/registry/schemas/types",
];

test("a route that is first asked without descriptors is refused for now, and works once there are some", async () => {
  const line = [process.execPath, join(import.meta.dir, "late-routes-child.ts"), ...paths];
  const run = Bun.spawn(["sh", "-c", 'ulimit -n 256; exec "$0" "$@"', ...line]);
  expect(await new Response(run.stdout).json()).toEqual({
    short: paths.map(() => 503),
    after: paths.map(() => 200),
    again: paths.map(() => 200),
  });
});
