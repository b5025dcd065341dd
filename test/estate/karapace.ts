// Karapace as a schema registry, while each node is killed and then Karapace itself. Its successor must find the same
// schemas, ids and configs in the compacted topic, and not the subject that was deleted.
//
//   bun test/estate/karapace.ts PYTHON [--keep]
//
// PYTHON is an interpreter that has Karapace, which is installed from its source: github.com/Aiven-Open/karapace.

import { deepStrictEqual, rejects } from "node:assert";
import { resolve } from "node:path";
import { sparePort } from "../../src/testing/spare-port.ts";
import { range } from "./flow.ts";
import { needed } from "./program.ts";
import { runTrial, say, type Trial } from "./trial.ts";

const python = needed(
  Bun.which(process.argv[2] ?? "") ?? { why: "name a Python that has Karapace" },
);
const port = await sparePort();

await runTrial(async (trial) => {
  const first = start(trial, "first");
  const ids: number[] = [];
  const evolve = () =>
    trial.until(`version ${ids.length + 1} is registered`, async () => {
      ids.push(await register("orders", recordWith(ids.length + 1)));
      return true;
    });
  await evolve();
  await register("drafts", "string");
  await ask("DELETE", "/subjects/drafts");
  await ask("DELETE", "/subjects/drafts?permanent=true");
  for (const compatibility of ["NONE", "FULL"]) await ask("PUT", "/config", { compatibility });
  await trial.killEachNode(evolve);

  await first.kill();
  say("Karapace is killed");
  await trial.untilCompacted("_schemas");
  start(trial, "second");
  await evolve();
  deepStrictEqual(await ask("GET", "/subjects?deleted=true"), ["orders"]);
  deepStrictEqual(await ask("GET", "/config"), { compatibilityLevel: "FULL" });
  deepStrictEqual(await ask("GET", "/subjects/orders/versions"), range(1, ids.length));
  for (const [at, id] of ids.entries()) {
    const { schema } = (await ask("GET", `/schemas/ids/${id}`)) as { schema: string };
    deepStrictEqual(JSON.parse(schema), recordWith(at + 1));
  }
  await rejects(register("orders", "string"), /answered 409/);
  say(`the ids ${ids.join(", ")} have their schemas, and an incompatible one is refused`);
});

function start(trial: Trial, name: string) {
  return trial.start({
    name,
    command: [resolve(python), "-m", "karapace"],
    env: {
      KARAPACE_BOOTSTRAP_URI: trial.kafka,
      KARAPACE_KARAPACE_REGISTRY: "true",
      KARAPACE_PORT: `${port}`,
      KARAPACE_REPLICATION_FACTOR: "3",
      KARAPACE_LOG_LEVEL: "INFO",
    },
  });
}

/** An Avro schema. */
function recordWith(fieldCount: number): object {
  const fields = range(0, fieldCount).map((n) => ({ name: `f${n}`, type: "int", default: 0 }));
  return { type: "record", name: "Order", fields };
}

async function register(subject: string, schema: unknown): Promise<number> {
  const body = { schema: JSON.stringify(schema) };
  return ((await ask("POST", `/subjects/${subject}/versions`, body)) as { id: number }).id;
}

async function ask(method: string, path: string, body?: object): Promise<unknown> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, {
    method,
    headers: { "content-type": "application/vnd.schemaregistry.v1+json" },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(60_000),
  });
  if (response.ok) return await response.json();
  throw new Error(`${method} ${path} answered ${response.status}: ${await response.text()}`);
}
