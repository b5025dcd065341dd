// Who may start a transient Worker on this node, and in which process.
//
// Promise: a principal leaves places to the others, and its lasting requests leave some to its short ones. While there are
// few principals, none shares a process, so that one that runs out of memory takes nobody else along.

import { Fault } from "../errors.ts";
import type { Transient } from "./job.ts";

export interface TransientPlace {
  readonly processName: string;
  /** Call it once. */
  release(): void;
}

export type Taker = Pick<Transient, "principal" | "isLasting">;

const placesMax = 96;
const processNames = ["transient-0", "transient-1", "transient-2", "transient-3"];

export class TransientPlaces {
  readonly #taken = new Set<Required<Taker> & { readonly processName: string }>();

  /** Nobody holds more than twice what is free: the first gets 64, the next 22, the third 7. Throws the Fault overloaded. */
  take({ principal, isLasting = false }: Taker): TransientPlace {
    const all = [...this.#taken];
    const own = all.filter((one) => one.principal === principal);
    const held = own.filter((one) => one.isLasting === isLasting).length;
    if (held >= 2 * (placesMax - all.length))
      throw new Fault(
        "overloaded",
        `This node runs ${all.length} such requests, and ${held} of this kind for ${principal}: end one, or try later`,
      );
    const loadOf = (name: string): number => all.filter((one) => one.processName === name).length;
    const processName =
      own.at(0)?.processName ?? processNames.toSorted((a, b) => loadOf(a) - loadOf(b))[0];
    const place = { principal, isLasting, processName };
    this.#taken.add(place);
    return { processName, release: () => void this.#taken.delete(place) };
  }
}
