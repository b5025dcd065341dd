import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { Outbox } from "../../src/kafka/outbox.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

test("answers leave whole and in order, however little the socket takes, and are released behind that (30 seeds)", () => {
  for (let seed = 1; seed <= 30; seed += 1) {
    const world = new VirtualWorld(seed);
    const size = (): number => world.below([10, 20_000, 300_000][world.below(3)]);
    const outbox = new Outbox();
    const [wanted, sent]: Buffer[][] = [[], []];
    const write = (bytes: string | Uint8Array): number => {
      sent.push(Buffer.from(bytes as Uint8Array).subarray(0, size()));
      return sent.at(-1)!.length;
    };
    let released = 0;
    for (let answers = 0; answers < 10; answers += 1) {
      const parts = Array.from({ length: world.below(6) }, () => randomBytes(1 + size()));
      wanted.push(Buffer.concat(parts));
      const release = (): void => {
        released += 1;
        for (const part of parts) part.fill(0);
      };
      outbox.add({ parts, release });
      outbox.send({ write });
    }
    while (outbox.bytes > 0) outbox.send({ write });
    expect([seed, released, Buffer.concat(sent).equals(Buffer.concat(wanted))]).toEqual([
      seed,
      10,
      true,
    ]);
  }
});
