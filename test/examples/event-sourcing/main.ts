// Event sourcing: two box offices sell the same seats, and the log alone keeps them from selling one twice.

import { connect } from "rivulet/client";
import { startBroker } from "rivulet/test";
import { BoxOffice, seatsAfter, type SeatEvent } from "./showing.ts";

await using broker = await startBroker();
const rivulet = connect(broker.url);
const topic = "showing.friday";
await rivulet.admin.createTopic(topic, { partitions: 1, configs: { "retention.ms": -1 } });

const offices = { web: new BoxOffice(rivulet, topic), desk: new BoxOffice(rivulet, topic) };

async function ask(office: keyof typeof offices, event: SeatEvent): Promise<void> {
  const wish = `${event.guest} ${event.type === "booked" ? "wants" : "returns"} ${event.seat}`;
  console.log(`  ${office.padEnd(4)}  ${wish.padEnd(14)}  ${await offices[office].decide(event)}`);
}

console.log("Both offices believe that all seats are free.");
await ask("web", { type: "booked", seat: "A1", guest: "Ada" });
await ask("desk", { type: "booked", seat: "A1", guest: "Bob" });
await ask("desk", { type: "booked", seat: "A2", guest: "Bob" });
await ask("web", { type: "cancelled", seat: "A1", guest: "Ada" });
await ask("web", { type: "booked", seat: "A1", guest: "Eve" });

await broker.restart();
const newcomer = new BoxOffice(rivulet, topic);
await newcomer.catchUp();
console.log(
  "\nThe node is restarted. A new office replays the log, and knows the seats after every event:",
);
for (const [offset, { type, seat, guest }] of newcomer.events.entries()) {
  const seats = [...seatsAfter(newcomer.events.slice(0, offset + 1))].map((pair) => pair.join(" "));
  console.log(
    `  ${offset}  ${`${guest} ${type} ${seat}`.padEnd(16)}  ->  ${seats.sort().join(", ")}`,
  );
}
