// How many connections a port may have, by what the operating system allows the process.

import { readHint } from "../file-presence.ts";

/** The two doors share three quarters of the descriptors; the rest is for peers and the journal's files. Kafka gets one
 *  quarter, or what `max.connections` in the broker's settings says, and HTTP what that leaves, half at most. */
export function doorConnectionsMax(
  settings: Readonly<Record<string, string>> = {},
  descriptors = descriptorsMax(),
): { readonly kafka: number; readonly http: number } {
  const wanted = Number(settings["max.connections"] ?? -1);
  const shared = descriptors * 0.75;
  const kafka = wanted > 0 ? Math.min(wanted, bounded(shared)) : bounded(descriptors / 4);
  return { kafka, http: bounded(Math.min(descriptors / 2, shared - kafka)) };
}

/** Of each further HTTP port, as the registry's: the two doors have most of the descriptors. */
export const sidePortConnectionsMax = (settings?: Readonly<Record<string, string>>): number =>
  Math.ceil(doorConnectionsMax(settings).http / 8);

/** A share (0 to 1) of the descriptors that the process may have. */
export function connectionsMax(share: number): number {
  return bounded(descriptorsMax() * share);
}

/** Files and sockets that the process may have open. */
export function descriptorsMax(): number {
  const limit = /^Max open files +(\d+)/m.exec(readHint("/proc/self/limits") ?? "")?.[1];
  // Not Linux: macOS gives 256 to a shell, which Bun raises to 2,560.
  return Number(limit ?? 2_560);
}

function bounded(connections: number): number {
  return Math.min(20_000, Math.max(64, Math.floor(connections)));
}
