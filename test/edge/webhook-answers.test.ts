// Senders of webhooks that read the answer get the one that they want.

import { afterEach, beforeEach, expect, test } from "bun:test";
import { openDoor, type DoorUnderTest } from "./harness.ts";

let node: DoorUnderTest;
beforeEach(async () => {
  node = await openDoor();
  await node.ask("POST /v1/topics", { name: "t", partitions: 1 });
});
afterEach(() => node.close());

const webhook = "POST /v1/topics/t/webhook";
const stored = async () => (await node.ask("GET /v1/topics/t/records")).json.records;

test.each([
  ["prefer", "reply", "text/plain", /^$/],
  ["x-twilio-signature", "c2ln", "text/xml", /^<Response\/>$/],
  ["x-amz-firehose-request-id", "r1", "application/json", /^{"requestId":"r1","timestamp":\d+}$/],
])(
  "a sender of %s: %s is acknowledged in its own form, once it is written",
  async (name, value, type, form) => {
    for (const each of ["body", "item"]) {
      const { status, headers, text } = await node.ask(`${webhook}?each=${each}`, "1", {
        [name]: value,
      });
      expect([status, headers.get("content-type"), text]).toEqual([
        200,
        type,
        expect.stringMatching(form),
      ]);
    }
    const refused = await node.ask(webhook, "x".repeat(1_100_000), { [name]: value });
    expect([refused.status, (await stored()).length]).toEqual([413, 2]);
  },
);

const grid = [{ data: { validationCode: "c" } }];
const validation = { "aeg-event-type": "SubscriptionValidation" };

test.each<[string, object | undefined, Record<string, string>, string]>([
  ["?validationtoken=c", undefined, {}, "c"],
  ["", grid, validation, '{"validationResponse":"c"}'],
  ["?each=item", grid, validation, '{"validationResponse":"c"}'],
  [
    "",
    { challenge: "c", webhookId: 1 },
    { "smartsheet-hook-challenge": "c" },
    '{"smartsheetHookResponse":"c"}',
  ],
])("a challenge is echoed and not written: %s %j", async (query, body, headers, echo) => {
  const { text } = await node.ask(webhook + query, body, headers);
  expect([text, await stored()]).toEqual([echo, []]);
});

test("what only looks like Event Grid's challenge is written", async () => {
  await node.ask(webhook, grid, { "aeg-event-type": "Notification" });
  await node.ask(webhook, [null, "validationCode"], validation);
  expect(await stored()).toHaveLength(2);
});

test("Asana's secret goes back in a header, and the request is written, as it may be an event", async () => {
  const echoes = [];
  for (const body of [undefined, {}, { events: [] }]) {
    const { headers } = await node.ask(webhook, body, { "x-hook-secret": "s" });
    echoes.push(headers.get("x-hook-secret"));
  }
  expect([echoes, (await stored()).length]).toEqual([["s", "s", null], 3]);
});
