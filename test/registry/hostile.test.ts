// What somebody who may use the registry must not be able to do to the others.

import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import * as fc from "fast-check";
import { localPort } from "../../src/journal/worker-port.ts";
import { FormatVerbs } from "../../src/registry/format-verbs.ts";
import { RegistryState } from "../../src/registry/state.ts";
import { findEquivalent } from "../../src/registry/submission.ts";
import { qualify } from "../../src/registry/subject-names.ts";
import { startBroker } from "../../src/testing/index.ts";
import { recordOf, registryAt } from "./client.ts";

setDefaultTimeout(60_000);
const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());
const ask = registryAt(`${broker.url}/compat/registry`);

test("no other spelling of a subject overwrites its versions", async () => {
  await ask("POST /subjects/victim/versions", { schema: '"int"' });
  const { status } = await ask("POST /subjects/:.::.:victim/versions", { schema: '"string"' });
  expect((await ask("GET /subjects/victim/versions/1/schema")).text).toBe('"int"');
  expect(status).toBe(409);
  const subjects = fc.string({ unit: fc.constantFrom(":.:", ":.", ":", ".", "a") });
  fc.assert(
    fc.property(
      subjects,
      fc.constantFrom(".", ".eu"),
      (subject, context) => qualify(qualify(subject, context)) === qualify(subject, context),
    ),
    { numRuns: 2_000 },
  );
});

test("large metadata is not worked through again for each version", async () => {
  const content = { subject: "s", schemaType: "AVRO", schema: '"int"' } as const;
  const means = { state: new RegistryState(), formats: localPort(new FormatVerbs()) };
  const walksBeside = async (length: number) => {
    let walks = 0;
    const properties = {
      get owner() {
        walks += 1;
        return "eve";
      },
    };
    const versions = Array.from({ length }, (_, id) => ({
      ...content,
      id,
      version: id,
      guid: "",
      deleted: false,
    }));
    await findEquivalent(means, { ...content, metadata: { properties } }, versions);
    return walks;
  };
  expect(await walksBeside(200)).toBe(await walksBeside(1));
});

test("a reference counts as often as it is named", async () => {
  await ask("POST /subjects/r/versions", { schema: recordOf() });
  const references = Array.from({ length: 20_001 }, () => ({
    name: "r",
    subject: "r",
    version: 1,
  }));
  expect(
    (await ask("POST /subjects/user/versions", { schema: '"int"', references })).text,
  ).toContain("20000 references");
});

test("a subject and the registry fill up; what they have is still answered, and deletion makes room", async () => {
  await using small = await startBroker({ settings: { "schema.registry.max.bytes": "12000" } });
  const at = registryAt(`${small.url}/compat/registry`);
  const register = async (subject: string, field: string) =>
    (await at(`POST /subjects/${subject}/versions`, { schema: recordOf(field) })).json.message;
  for (const field of ["a", "b"]) expect(await register("one", field)).toBeUndefined();
  expect(await register("one", "c")).toContain("Subject one is full");
  const statuses = [];
  for (let i = 0; i < 10; i++)
    statuses.push((await at(`PUT /config/s${i}`, { normalize: true })).status);
  expect([statuses[0], statuses[9]]).toEqual([200, 422]);
  expect(await register("two", "a")).toContain("The registry is full");
  expect(await register("one", "a")).toBeUndefined();
  for (const permanent of [false, true]) await at(`DELETE /subjects/one?permanent=${permanent}`);
  expect(await register("one", "c")).toBeUndefined();
});

test("another writer's record with an overlong context is passed over", () => {
  const state = new RegistryState();
  for (const subject of [":.eu:a", `:.${"x".repeat(2_000)}:a`])
    state.apply({
      key: JSON.stringify({ keytype: "SCHEMA", subject, version: 1 }),
      value: '{"id":1}',
    });
  expect(state.subjects()).toEqual([":.eu:a"]);
});
