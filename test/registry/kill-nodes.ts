// Three real nodes; each in turn is killed with SIGKILL while schemas are registered at all three.
//
//   bun test/registry/kill-nodes.ts [KILLS]
//
// Checked: no id twice, none lost, and no 404 at any node behind a registration that was answered.

import assert from "node:assert/strict";
import { threeNodes, until } from "../node/cluster-processes.ts";
import { recordOf, registryAt } from "./client.ts";

const kills = Number(process.argv[2] ?? 6);
await using cluster = await threeNodes();
const schemas = new Map<number, string>();
const over = new AbortController();
let sent = 0;

/** null: no answer, or one that says to try again. */
async function ask(node: number, line: string, body?: object) {
  const reply = await registryAt(`${cluster.members[node].url}/compat/registry`)(line, body).catch(
    () => null,
  );
  if (reply === null || reply.status >= 500) return await Bun.sleep(50).then(() => null);
  assert.equal(reply.status, 200, `${line}: ${reply.text}`);
  return reply.json;
}

async function register(node: number): Promise<void> {
  while (!over.signal.aborted) {
    const schema = recordOf(`f${sent++}`);
    const answer = await ask(node, `POST /subjects/s${sent % 50}/versions`, { schema });
    if (answer === null) continue;
    const id = Number(answer.id);
    assert(!schemas.has(id), `id ${id} was given twice`);
    schemas.set(id, schema);
    const found = await ask((node + 1) % 3, `GET /schemas/ids/${id}`);
    if (found !== null) assert.equal(found.schema, schema);
  }
}

function progress(): Promise<void> {
  const wanted = schemas.size + 30;
  return until("more registrations", () => Promise.resolve(schemas.size >= wanted), 90_000);
}

async function killInTurn(): Promise<void> {
  for (let n = 0; n < kills; n += 1) {
    await progress();
    const member = cluster.members[n % 3];
    await member.process.killHard();
    await progress();
    await cluster.restart(member);
  }
  await progress();
}

await Promise.all([killInTurn().finally(() => over.abort()), ...[0, 1, 2].map(register)]);
for (const [id, schema] of schemas)
  for (const node of [0, 1, 2])
    assert.equal((await ask(node, `GET /schemas/ids/${id}`))?.schema, schema);
console.log(
  `${kills} kills: ${schemas.size} of ${sent} registrations answered, each with its own id, all found at all nodes`,
);
