// The strangers of abuse.ts: attacks.ts, two at a time, in turn.
//
// They have a process of their own at the lowest priority, as if they were elsewhere. In one process with the honest clients
// they would share the thread that does every fetch(), and their collector would run ahead of the node.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { attacks, type Target } from "./attacks.ts";
import { Callers } from "./callers.ts";

interface Plan {
  readonly target: Target;
  readonly ms: number;
  /** A regular expression that an attack's name must match. */
  readonly only: string;
}

/** Resolves when the time is over; `tell` hears the names of the attacks under way whenever they change. */
export async function runStrangers(
  plan: Plan,
  tell: (names: readonly string[]) => void,
): Promise<void> {
  const command = [process.execPath, "--no-orphans", import.meta.filename, JSON.stringify(plan)];
  const child = spawn("nice", ["-n", "19", ...command], { stdio: ["ignore", "pipe", "inherit"] });
  createInterface(child.stdout).on("line", (line) => tell(JSON.parse(line) as string[]));
  const [code] = await once(child, "close");
  if (code !== 0) throw new Error(`The strangers ended with ${code}`);
}

async function abuse({ target, ms, only }: Plan): Promise<void> {
  const chosen = attacks.filter(({ name }) => new RegExp(only).test(name));
  const endsAt = performance.now() + ms;
  const isOver = (): boolean => performance.now() > endsAt;
  const underWay: string[] = [];
  const inTurn = async (first: number): Promise<void> => {
    for (let i = first; !isOver(); i += 2) {
      const attack = chosen[i % chosen.length];
      const callers = new Callers();
      underWay[first] = attack.name;
      console.log(JSON.stringify([...new Set(underWay)]));
      await attack.round(target, callers, isOver);
      callers.close();
    }
  };
  await Promise.all([inTurn(0), inTurn(1)]);
}

if (import.meta.main) {
  await abuse(JSON.parse(process.argv[2]) as Plan);
  process.exit(0);
}
