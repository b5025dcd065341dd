// Has each file of edge/deploy checked by the tool for its kind, where that is on the PATH; says which are not.
//
//   bun test/packaging/deploy-files.ts

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { packageRoot } from "../../edge/deploy/platforms.ts";

const cwd = join(packageRoot, "edge", "deploy");
// systemd wants the program to be there.
const folder = mkdtempSync(join(tmpdir(), "rivulet-unit-"));
const unit = join(folder, "rivulet.service");
const text = readFileSync(join(cwd, "rivulet.service"), "utf8");
writeFileSync(unit, text.replace("/usr/local/bin/rivulet", process.execPath));

const commands = [
  ["shellcheck", "install.sh"],
  ["hadolint", "Dockerfile"],
  ["docker-compose", "-f", "compose.yaml", "config", "--quiet"],
  ["docker-compose", "-f", "compose-three.yaml", "config", "--quiet"],
  ["kubernetes-validate", "--strict", "--quiet", "kubernetes.yaml"],
  ["systemd-analyze", "verify", "--recursive-errors=no", unit],
];
const env = { ...process.env, RIVULET_CLUSTER_SECRET: "only for this check" };

for (const command of commands) {
  if (Bun.which(command[0]) === null) {
    console.log(`skipped  ${command.join(" ")}: it is not installed`);
    continue;
  }
  const { success } = Bun.spawnSync(command, { cwd, env, stdout: "inherit", stderr: "inherit" });
  console.log(`${success ? "ok      " : "FAILED  "} ${command.join(" ")}`);
  if (!success) process.exitCode = 1;
}
rmSync(folder, { recursive: true });
