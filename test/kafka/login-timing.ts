// Whether a stranger can tell by the clock that a user exists: wrong passwords of a known and an unknown user, in turns.
//
//   bun test/kafka/login-timing.ts [ROUNDS]

import { authenticate, clientFinal, handshake, startSaslNode, textOf } from "./sasl-client.ts";
import type { WireClient } from "./wire-client.ts";

await using node = await startSaslNode();
await node.addUser("present", "the password");
const times = new Map<string, number[]>();

async function timed(what: string, client: WireClient, message: string): Promise<string> {
  const began = performance.now();
  const { authBytes } = await client.ask(authenticate(message));
  const ms = performance.now() - began;
  times.set(what, [...(times.get(what) ?? []), ms]);
  return textOf(authBytes);
}

const users = ["present", "missing"];
for (let round = 0; round < Number(process.argv[2] ?? 200); round += 1)
  for (const user of users.reverse()) {
    await using scram = await node.connect();
    await scram.ask(handshake("SCRAM-SHA-256"));
    const first = `n,,n=${user},r=nonce`;
    const challenge = await timed(`SCRAM challenge, ${user}`, scram, first);
    await timed(
      `SCRAM failure, ${user}`,
      scram,
      clientFinal({ first, challenge, password: "guess" }),
    );
    await using plain = await node.connect();
    await plain.ask(handshake("PLAIN"));
    await timed(`PLAIN failure, ${user}`, plain, `\0${user}\0guess`);
  }

console.log("Quartiles, ms");
for (const what of [...times.keys()].sort()) {
  const sorted = times.get(what)!.sort((a, b) => a - b);
  const quartiles = [1, 2, 3].map((n) => sorted[(sorted.length * n) >> 2].toFixed(3).padStart(10));
  console.log(what.padEnd(26), ...quartiles);
}
