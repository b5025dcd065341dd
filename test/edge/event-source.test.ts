// EventSource libraries connect, stay and come back at every route of server-sent events.

import { afterEach, beforeEach, expect, test } from "bun:test";
import { EventReader } from "./events.ts";
import { openDoor, type DoorUnderTest } from "./harness.ts";

let node: DoorUnderTest;
beforeEach(async () => {
  node = await openDoor();
  await node.ask("POST /v1/topics", { name: "t", partitions: 1 });
});
afterEach(() => node.close());

async function firstEventOf(path: string) {
  const events = new EventReader(await node.send(`GET ${path}`));
  let event = await events.next();
  while (event !== null && !event.data.includes('"value"')) event = await events.next();
  await events.cancel();
  return event;
}

test.each(["/v1/topics/t/tail?from=earliest", "/v1/tail?topic=t&from=earliest"])(
  "%s resumes by the last id in its query",
  async (path) => {
    await node.ask("POST /v1/topics/t/webhook", "first");
    const first = await firstEventOf(`${path}&lastEventId=`);
    expect(first?.data).toContain("first");
    await node.ask("POST /v1/topics/t/webhook", "second");
    for (const name of ["lastEventId", "Last-Event-ID"]) {
      const resumed = await firstEventOf(`${path}&${name}=old&${name}=${first?.id}`);
      expect(resumed?.data.match(/first|second/g)).toEqual(["second"]);
    }
  },
);

test.each(["/v1/topics/t/tail?", "/v1/tail?topic=t", "/v1/stats/live?"])(
  "%s takes what libraries add to a query",
  async (path) => {
    const answer = await node.send(`GET ${path}&evs_buffer_size_limit=262144&stream=messages`);
    await answer.body!.cancel();
    expect(answer.status).toBe(200);
  },
);

test.each(["/v1/topics/t/tail", "/v1/tail?topic=t", "/v1/stats/live"])(
  "%s ends also if the door closes while it begins",
  async (path) => {
    const answering = node.send(`GET ${path}`);
    node.door.close();
    const answer = await answering;
    expect(answer.status).toBe(200);
    let isOver = false;
    void answer.text().then(() => (isOver = true));
    await node.world.run(100);
    expect(isOver).toBe(true);
  },
);
