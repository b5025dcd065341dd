// Lists of connectors, when the status of one cannot be had.

import { afterAll, expect, spyOn, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ConnectorAdmin } from "../../src/connect/connector-admin.ts";
import { allConnectors, infoOf } from "../../src/connect/runtime/plugins.ts";
import { Fault } from "../../src/errors.ts";
import { startBroker } from "../../src/testing/index.ts";
import { connectAt, scratchFolder } from "./rest.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());
const { ask } = connectAt(broker.url);

test.each(["/connectors?expand=status", "/v1/connectors"])(
  "%s leaves out a connector only if it is deleted",
  async (path) => {
    const one = { name: "one", config: { settings: {} } } as never;
    using _listed = spyOn(ConnectorAdmin.prototype, "list").mockResolvedValue([one]);
    expect((await ask(`GET ${path}`)).status).toBe(200);
    using _leaderless = spyOn(ConnectorAdmin.prototype, "tasksOf").mockImplementation(() =>
      Promise.reject(new Fault("not_leader_or_follower", "__jobs has no leader")),
    );
    expect((await ask(`GET ${path}`)).status).toBe(503);
  },
  30_000,
);

test("a plugin without a table of settings does not spoil the list of all", async () => {
  using folder = scratchFolder();
  writeFileSync(join(folder.path, "bare.js"), 'export default { type: "sink", name: "bare" };');
  expect((await allConnectors(folder.path)).map(infoOf)).not.toBeEmpty();
});
