// Tells a systemd unit of Type=notify when the node is ready: a member is that only once it has a majority.
//
// No runtime here can send to a Unix datagram socket, so systemd's own tool does; the unit needs NotifyAccess=all.

import process from "node:process";
import type { Broker } from "../broker/broker.ts";
import type { Timer, World } from "../world.ts";
import type { Log } from "./logs.ts";

const lookMs = 100;

interface Surroundings {
  readonly world: World;
  readonly log: Log;
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** Looks until it is ready, or the result is disposed of. Does nothing outside such a unit. */
export function notifyWhenReady(broker: Broker, { world, log, env }: Surroundings): Disposable {
  let timer: Timer | undefined;
  const look = (): void => {
    if (broker.status().ready) notify(log);
    else timer = world.setTimer(lookMs, look);
  };
  if (env["NOTIFY_SOCKET"] !== undefined) look();
  return { [Symbol.dispose]: () => timer?.cancel() };
}

function notify(log: Log): void {
  const { execFile } = process.getBuiltinModule("node:child_process");
  execFile("systemd-notify", ["--ready"], (cause) => {
    if (cause !== null) log.write("warn", "Cannot tell systemd that the node is ready", { cause });
  });
}
