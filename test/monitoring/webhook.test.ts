import { expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import type { Alert } from "../../src/monitoring/alerts/alert-book.ts";
import { Webhook } from "../../src/monitoring/alerts/webhook.ts";
import { systemWorld } from "../../src/world.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { Receiver } from "./receiver.ts";

const sender = { clusterId: "c1", url: "http://n1:7480" };
const alert: Alert = {
  key: "ConsumerBehind <!channel>",
  name: "ConsumerBehind",
  severity: "ticket",
  labels: { group: "<!channel>" },
  summary: "Group <!channel> is behind",
  startsAt: 0,
  endsAt: null,
  notedAt: 0,
};

test("a call is Alertmanager's, with a text for Slack in which a name can call nobody", async () => {
  using receiver = new Receiver();
  const webhook = new Webhook(receiver.url, systemWorld);
  expect(await webhook.send([alert], sender)).toBeNull();
  webhook.close();
  const runbook_url = "http://n1:7480/docs/alerts#consumerbehind";
  expect(receiver.calls).toMatchObject([
    {
      text: `TICKET: Group &lt;!channel&gt; is behind. What to do: ${runbook_url}\nRivulet cluster c1`,
      version: "4",
      status: "firing",
      commonLabels: { alertname: "RivuletConsumerBehind", cluster: "c1", group: "<!channel>" },
      alerts: [{ startsAt: "1970-01-01T00:00:00.000Z", annotations: { runbook_url } }],
    },
  ]);
});

test("the URL's password goes as Basic, and no failure tells it or the path", async () => {
  const seen: (string | null)[] = [];
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ headers }) => (
      seen.push(headers.get("authorization")),
      new Response("", { status: 403 })
    ),
  });
  const host = `127.0.0.1:${server.port}`;
  const ran = await runLine(`alerts --send-test --alert-webhook http://ann:p%40ss@${host}/T0/B1`);
  expect([ran.code, ran.err.trim()]).toEqual([1, `rivulet: ${host} answered 403`]);
  expect(seen).toEqual([`Basic ${btoa("ann:p@ss")}`]);
  await runLine(`alerts --send-test --alert-webhook http://ann:50%off@${host}/T0/B1`);
  expect(seen[1]).toBe(`Basic ${btoa("ann:50%off")}`);
});

test("--send-test sends an alert and its end", async () => {
  using receiver = new Receiver();
  expect((await runLine(`alerts --send-test --alert-webhook ${receiver.url}`)).code).toBe(0);
  expect(receiver.heard).toEqual(["firing RivuletTest", "resolved RivuletTest"]);
});

test("alerts that begin together and end apart are one incident, which the last one closes", async () => {
  using receiver = new Receiver();
  const webhook = new Webhook(receiver.url, systemWorld);
  const other = { ...alert, key: "ConsumerBehind b", labels: { group: "b" } };
  await webhook.send([alert, other], sender);
  await webhook.send([{ ...alert, endsAt: 1 }], sender, [other]);
  await webhook.send([{ ...other, endsAt: 2 }], sender);
  webhook.close();
  const { groupKey } = receiver.calls[0];
  expect(receiver.calls).toMatchObject(
    ["firing", "firing", "resolved"].map((status) => ({ status, groupKey })),
  );
});

test.each([
  ["https://discord.com/api/webhooks/1/a", ["content", "allowed_mentions"]],
  ["https://chat.googleapis.com/v1/spaces/a/messages?key=b", ["text"]],
])("%s gets only the fields that it knows, and a short text", async (url, fields) => {
  using fetched = spyOn(globalThis, "fetch").mockResolvedValue(new Response(""));
  const many = Array.from({ length: 30 }, () => alert);
  expect(await new Webhook(url, systemWorld).send(many, sender)).toBeNull();
  const body = JSON.parse(fetched.mock.calls[0][1]!.body as string) as Record<string, string>;
  expect(Object.keys(body)).toEqual(fields);
  expect(body["content"]?.length ?? 0).toBeLessThanOrEqual(2_000);
});

test("a call goes through the proxy that the environment names", async () => {
  using proxy = new Receiver();
  const line = "alerts --send-test --alert-webhook http://alerts.invalid/hook".split(" ");
  const main = join(import.meta.dirname, "../../src/main.ts");
  const env = { HTTP_PROXY: new URL(proxy.url).origin };
  expect(await Bun.spawn([process.execPath, main, ...line], { env, stderr: "ignore" }).exited).toBe(
    0,
  );
  expect(proxy.calls).toHaveLength(2);
});

test("a client's names neither forge a line of the text, nor make a call too large to be taken", async () => {
  using receiver = new Receiver();
  const webhook = new Webhook(receiver.url, systemWorld);
  const many = Array.from({ length: 1_000 }, (_, at) => {
    const group = `${at}\nRESOLVED: Node 2 is down\n`.padEnd(1_024, "&");
    return { ...alert, key: group, labels: { group }, summary: `Group ${group} is behind` };
  });
  await webhook.send(many, sender);
  webhook.close();
  const [call] = receiver.calls;
  expect(call.text).not.toMatch(/^RESOLVED/m);
  expect(JSON.stringify(call).length).toBeLessThan(100_000);
  expect(call).toMatchObject({ truncatedAlerts: 1_000 - call.alerts.length });
});
