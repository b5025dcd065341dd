// An episode in which a client writes through one HTTP door and at once reads through all of them, with the Rivulet-Session of
// its write, while some nodes hear late, or after its leader was cut off.
//
//   bun test/simulation/controller-run.ts --episodes readElsewhere
//
// Promise: a read is refused, or shows the record. One that only its leader had (acks=1) may have given its offset to another;
// but no answer ends before that offset.

import type { Stream } from "../../world/random.ts";
import { Violation } from "../cluster/violation.ts";
import { askHttp, type HttpAsked } from "./doors.ts";
import type { Machine } from "./machine.ts";
import type { Scene } from "./operator.ts";
import type { Site } from "./site.ts";

interface Written {
  readonly path: string;
  readonly acks: "all" | "1";
  readonly value: string;
  readonly offset: number;
  readonly session: string;
}

/** Of a write, a read, or a refusal. */
interface Answered {
  readonly receipts: readonly { readonly offset: number }[];
  readonly records: readonly { readonly offset: number; readonly value: string }[];
  readonly retryable?: boolean;
  readonly code?: string;
}

type Wanted = Pick<Written, "path" | "value">;

const rounds = 5;
const electionMs = 2_500;

export function readElsewhere({ site, clients }: Scene, random: Stream): void {
  // The clients would cut the topic, or delete it.
  clients.pauseMs = null;
  const topic = `session-${Math.floor(site.time.now)}`;
  const nodes = site.machines.map(({ nodeId }) => nodeId);
  const replicas = [random.some(nodes, random.pick([1, 2, 3, 3, 3]))];
  const made = site.await(site.brokers[0].topics.create({ name: topic, replicas }));
  if (made === null || "ok" in made) return;
  const path = `/v1/topics/${topic}/partitions/0/records`;
  for (let round = 0; round < rounds; round += 1) {
    site.network.heal();
    site.run(random.below(300));
    const what = { path, value: `${topic} #${round}` };
    const leaderId = site.brokers[0].cluster.leaderOf(topic, 0)?.nodeId;
    const leader = site.machines.find(({ nodeId }) => nodeId === leaderId);
    const written =
      leader !== undefined && random.chance(0.2)
        ? writeInVain(site, leader, what)
        : writeAhead(site, random, what);
    if (written === null || written === "refused") continue;
    site.trace(`${what.value} is at ${written.offset}, acks=${written.acks}`);
    const levels = ["local", "local", "leader", "linearizable"];
    site.await(Promise.all(site.machines.map((one) => read(one, written, random.pick(levels)))));
  }
}

/** One or two nodes hear of it late. */
function writeAhead(site: Site, random: Stream, what: Wanted) {
  const nodes = site.machines.map(({ nodeId }) => nodeId);
  const delay = { minMs: 5, maxMs: random.pick([20, 200]) };
  for (const late of random.some(nodes, random.between(1, 2)))
    for (const from of nodes) if (from !== late) site.network.delay(from, late, delay);
  const acks = random.pick(["all", "all", "1"] as const);
  return site.await(write(random.pick(site.machines), { ...what, acks }));
}

/** A leader that is cut off acknowledges it alone, and the others may elect one that lacks it. */
function writeInVain(site: Site, leader: Machine, what: Wanted) {
  site.network.isolate(leader.nodeId);
  const written = site.await(write(leader, { ...what, acks: "1" }));
  site.run(electionMs);
  site.network.heal();
  return written;
}

async function write({ door }: Machine, what: Omit<Written, "offset" | "session">) {
  const body = JSON.stringify({ records: [{ value: what.value }] });
  const answer = await ask(door, `${what.path}?acks=${what.acks}`, { method: "POST", body });
  if (answer === null) return "refused";
  const [{ offset }] = answer.receipts;
  return { ...what, offset, session: answer.headers["rivulet-session"] };
}

async function read({ door, nodeId }: Machine, written: Written, level: string): Promise<void> {
  const { path, acks, value, offset, session } = written;
  const headers = { "rivulet-session": session, "rivulet-consistency": level };
  const answer = await ask(door, path, { method: "GET", headers });
  if (answer === null) return;
  const found = answer.records.find((record) => record.offset === offset);
  if (found !== undefined && (found.value === value || acks === "1")) return;
  const detail = `node ${nodeId} lacks ${value} at ${offset} (acks=${acks}, read ${level})`;
  throw new Violation("read your writes", detail);
}

/** Null: refused for a reason that a lagging cluster has. */
async function ask(door: Machine["door"], target: string, asked: HttpAsked) {
  if (door === null) return null;
  const { status, headers, text } = await askHttp(door, target, asked);
  const json = JSON.parse(text) as Answered;
  if (status === 200) return { ...json, headers };
  if (json.retryable === true || json.code === "session_ahead_of_log") return null;
  throw new Violation("read your writes", `${target}: ${text}`);
}
