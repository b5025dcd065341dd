// The Durable Streams project's conformance tests for servers, with those of subscriptions.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { npmInstall, vitest, type Suite } from "../suite.ts";

const tests = "@durable-streams/server-conformance-tests";

/** The package's own command finds no test: vitest passes over node_modules. */
const entry = `import { runConformanceTests } from "${tests}";
runConformanceTests({ baseUrl: process.env.MOUNT_URL, subscriptions: true });`;

export const suite: Suite = {
  title: `${tests} 0.3.6`,
  // One test asks as a page of that origin, and webhooks go to the suite's own process.
  flags: ["--cors-origin", "https://example.com", "--allow-private", "127.0.0.1"],
  run(target) {
    npmInstall(target.folder, [`${tests}@0.3.6`]);
    writeFileSync(join(target.folder, "server.test.mjs"), entry);
    return vitest(target, {
      args: ["server.test.mjs", "--testTimeout=40000"],
      env: { MOUNT_URL: `${target.url}/compat/durable-streams` },
    });
  },
};
