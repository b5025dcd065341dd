// The end-to-end tests of S2's TypeScript SDK, chosen as S2 chooses them for s2-lite, and those that want a basin of their own.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { sparePort } from "../../../src/testing/spare-port.ts";
import { checkOut, mustRun } from "../sources.ts";
import { vitest, type Suite } from "../suite.ts";

const commit = "62f8761f201ec9591528b65e684385cc55192c1e";
const ofAccounts = ["account-basin", "accessTokens", "metrics"];
const basin = "rivulet-suite";

/** Of the node that was started last. */
let address = "";

export const suite: Suite = {
  title: "S2's TypeScript SDK 0.25.0, e2e",
  async ownFlags() {
    address = `127.0.0.1:${await sparePort()}`;
    return ["--s2", address];
  },
  async run(target) {
    const folder = checkOut(target.folder, "s2-streamstore/s2-sdk-typescript", commit);
    if (!existsSync(join(folder, "node_modules/vitest")))
      mustRun(["npm", "install", "--ignore-scripts", "--no-audit"], folder);
    const endpoint = `http://${address}`;
    await fetch(`${endpoint}/v1/basins/${basin}`, { method: "PUT" });
    return await vitest(
      { ...target, folder },
      {
        args: ["e2e", "--maxWorkers=2", ...ofAccounts.map((name) => `--exclude=**/${name}*`)],
        env: {
          S2_LITE: "1",
          S2_BASIN: basin,
          S2_ACCESS_TOKEN: "none",
          S2_ACCOUNT_ENDPOINT: endpoint,
          S2_BASIN_ENDPOINT: endpoint,
        },
      },
    );
  },
};
