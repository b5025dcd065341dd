// A cinema's showing, whose only state is its events. What is true now, or was at any time, is a fold over them.

import { RivuletError, type Client } from "rivulet/client";

export interface SeatEvent {
  readonly type: "booked" | "cancelled";
  readonly seat: string;
  readonly guest: string;
}

/** Who has which seat after these events. */
export function seatsAfter(events: readonly SeatEvent[]): Map<string, string> {
  const seats = new Map<string, string>();
  for (const { type, seat, guest } of events)
    if (type === "booked") seats.set(seat, guest);
    else seats.delete(seat);
  return seats;
}

/** The rules. null: it may happen. */
function objection(events: readonly SeatEvent[], { type, seat, guest }: SeatEvent): string | null {
  const holder = seatsAfter(events).get(seat);
  if (type === "booked") return holder === undefined ? null : `${holder} has ${seat}`;
  return holder === guest ? null : `${guest} does not have ${seat}`;
}

/** One of any number of servers that sell seats. They share no lock and no database, only the showing's topic. */
export class BoxOffice {
  readonly events: SeatEvent[] = [];
  readonly #rivulet: Client;
  readonly #topic: string;

  constructor(rivulet: Client, topic: string) {
    this.#rivulet = rivulet;
    this.#topic = topic;
  }

  async catchUp(): Promise<void> {
    for (;;) {
      const from = { offset: this.events.length };
      const { records } = await this.#rivulet.read(this.#topic, { from, partitions: [0] });
      if (records.length === 0) return;
      this.events.push(...records.map((record) => record.json<SeatEvent>()));
    }
  }

  /** Answers what became of the wish. */
  async decide(event: SeatEvent): Promise<string> {
    const refusal = objection(this.events, event);
    if (refusal !== null) return `refused, ${refusal}`;
    try {
      // The log takes the event only if nothing was written that this decision has not seen.
      const condition = { partition: 0, expectedOffset: this.events.length };
      await this.#rivulet.send(this.#topic, { value: event }, condition);
      this.events.push(event);
      return event.type;
    } catch (error) {
      if (!(error instanceof RivuletError && error.code === "expected_offset_mismatch"))
        throw error;
      await this.catchUp();
      return `the log had moved on; decided again: ${await this.decide(event)}`;
    }
  }
}
