// What a caller may not describe is in no list, no count and no refusal.

import { afterAll, expect, spyOn, test } from "bun:test";
import { refuse } from "../../src/errors.ts";
import { startSecureNode } from "./secure-node.ts";

const node = await startSecureNode();
afterAll(() => node.stop());
const names = ["a-hidden", "b-hidden", "m1", "m2", "z-hidden"];
for (const name of names)
  await node.send(node.admin, `POST /v1/topics/${name}/records`, { records: [{ value: "v" }] });
const offsets = names.map((topic) => ({ topic, partition: 0, offset: 0 }));
for (const name of names)
  await node.send(node.admin, `POST /v1/groups/${name}/offsets`, { offsets });
await node.send(node.admin, "POST /v1/groups/m1/join", { topics: names });
const key = await node.keyOf("m");
await node.allow("m", "read", "topic", "m*");
await node.allow("m", "read", "group", "m*");

async function firstText(response: Response): Promise<string> {
  if (response.headers.get("content-type")?.includes("json")) return await response.text();
  return new TextDecoder().decode((await response.body!.getReader().read()).value);
}

test.each([
  "/v1/topics?internal=true",
  "/v1/topics?limit=1",
  "/v1/stats?limit=2",
  "/v1/stats/live",
  "/v1/cluster/partitions?limit=2",
  "/v1/groups?limit=1&lag=true",
  "/v1/groups/m1",
  "/v1/groups/m1/lag",
  "/v1/groups/m1/offsets",
])("%s shows only what the caller may describe", async (path) => {
  expect(await firstText(await node.send(node.admin, `GET ${path}`))).toMatch(/hidden|__/);
  const text = await firstText(await node.send(key, `GET ${path}`));
  expect(text).toContain("m1");
  expect(text).not.toMatch(/hidden|__/);
});

const json = async (path: string) => await (await node.send(key, `GET ${path}`)).json();

test.each(["/v1/groups", "/v1/groups/m1/offsets"])(
  "%s hides nothing because the node has begun to send callers away meanwhile",
  async (path) => {
    const { security } = node;
    const whole = await json(path);
    using unavailable = spyOn(security, "unavailable");
    const allows = security.allows.bind(security);
    using filter = spyOn(security, "allows");
    filter.mockImplementation((...right) => {
      unavailable.mockReturnValue(refuse("shutting_down", "Its disk takes no changes"));
      return allows(...right);
    });
    expect(await json(path)).toEqual(whole);
  },
);

test("pages and totals count only what is shown, and configs need their own right", async () => {
  expect(await json("/v1/cluster/partitions")).toMatchObject({ total: 2 });
  expect(await json("/v1/groups?limit=1")).toMatchObject({ next: "m1" });
  expect(await json("/v1/groups?limit=1&after=m1")).toMatchObject({ next: null });
  expect(await json("/v1/topics/m1")).toHaveProperty("configs", {});
});

test.each([
  "/v1/topics/NAME",
  "/v1/topics/NAME/partitions/7/records",
  "/v1/topic-ids/UUID",
  "/v1/topic-ids/UUID/records?unknown=1",
  "/v1/stats?topic=NAME",
  "/v1/groups?topic=NAME",
  "/v1/groups/NAME",
  "/v1/cluster/partitions?topic=NAME",
])("%s answers alike for what is forbidden and what is not there", async (path) => {
  async function told(name: string, id: string): Promise<string> {
    const line = `GET ${path.replace("NAME", name).replace("UUID", id)}`;
    const { status, detail } = (await (await node.send(key, line)).json()) as Record<
      string,
      string
    >;
    return `${status} ${detail.replace(path.includes("UUID") ? id : name, "")}`;
  }
  const { topicId } = node.node.broker.topics.named("a-hidden")!;
  expect(await told("a-hidden", topicId)).toBe(await told("absent", crypto.randomUUID()));
});
