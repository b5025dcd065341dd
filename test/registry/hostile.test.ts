// What somebody who may use the registry must not be able to do to the others.

import { afterAll, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import * as fc from "fast-check";
import { localPort } from "../../src/journal/worker-port.ts";
import { setConfig } from "../../src/registry/config.ts";
import { FormatVerbs } from "../../src/registry/format-verbs.ts";
import { registryLimits } from "../../src/registry/limits.ts";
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

test("what a config adds to each new version is bounded; one that has more can still be changed", async () => {
  const half = { properties: { a: "x".repeat(registryLimits.configAddsCharsMax / 2) } };
  expect((await ask("PUT /config/heir", { defaultMetadata: half })).status).toBe(200);
  expect((await ask("PUT /config/heir", { overrideMetadata: half })).text).toContain("42209");
  const state = new RegistryState();
  state.configs.set("old", { defaultMetadata: half, overrideMetadata: half });
  expect(setConfig(state, { subject: "old", body: { normalize: true } }).records).toHaveLength(1);
});

test("metadata and rules are bounded in count, also those that are inherited", async () => {
  const sensitive = Array.from({ length: registryLimits.contractValuesMax - 1 }, (_, n) => `${n}`);
  const [full, ruleSet] = [{ schema: '"int"', metadata: { sensitive } }, { enableAt: "ALL" }];
  expect((await ask("POST /subjects/full/versions", full)).status).toBe(200);
  expect((await ask("POST /subjects/full", { ...full, ruleSet })).text).toContain("42209");
  const heir = await ask("POST /subjects/full/versions", { schema: '"long"', ruleSet });
  expect(heir.text).toContain("42209");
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

test("deleting and clearing look only at the versions that they change", () => {
  const state = new RegistryState();
  const apply = (key: object, value: object) =>
    state.apply({ key: JSON.stringify(key), value: JSON.stringify(value) });
  for (const subject of ["a", "b", ":.eu:a"]) {
    for (let version = 1; version <= 100; version++)
      apply({ keytype: "SCHEMA", subject, version }, { id: version });
    apply({ keytype: "DELETE_SUBJECT", subject }, { version: 10 });
  }
  let looks = 0;
  Object.defineProperty(state.version("a", 99), "deleted", { get: () => ++looks < 0 });
  apply({ keytype: "DELETE_SUBJECT", subject: "a" }, { version: 20 });
  const left = ["a", "", ":.eu:"].map((subject) => {
    apply({ keytype: "CLEAR_SUBJECT", subject }, {});
    return state
      .subjects()
      .map((one) => state.versions(one).length)
      .join();
  });
  expect(left).toEqual(["100,80,100", "100,80,90", "90,80,90"]);
  expect(looks).toBe(0);
});

test("a schema is listed once as a referrer, however often it names its target", () => {
  const state = new RegistryState();
  const apply = (keytype: string, subject: string, value: object) =>
    state.apply({
      key: JSON.stringify({ keytype, subject, version: 1 }),
      value: JSON.stringify(value),
    });
  const references = ["a", "a", ":.:a"].map((subject) => ({ name: "a", subject, version: 1 }));
  apply("SCHEMA", "a", { id: 1 });
  for (const subject of ["b", "c"]) apply("SCHEMA", subject, { id: 2, references });
  const referrers = () => state.referrersOf(state.latest("a")!).map(({ deleted }) => deleted);
  apply("DELETE_SUBJECT", "b", { version: 1 });
  expect(referrers()).toEqual([true, false]);
  apply("CLEAR_SUBJECT", "b", {});
  expect(referrers()).toEqual([false]);
});

test("a query, which may be long, is not searched again for each version of a list", async () => {
  const searches = [];
  for (const subject of ["first", "second"]) {
    await ask(`POST /subjects/${subject}/versions`, { schema: '"int"' });
    using get = spyOn(URLSearchParams.prototype, "get");
    await ask("GET /schemas");
    searches.push(get.mock.calls.length);
  }
  expect(searches[1]).toBe(searches[0]);
});

test("an alias or a reference is no longer than a subject, however it is padded", async () => {
  await ask("POST /subjects/padded/versions", { schema: '"int"' });
  const subject = `${":.:".repeat(400)}padded`;
  const references = [{ name: "n", subject, version: 1 }];
  const replies = [
    await ask("PUT /config/pads", { alias: subject }),
    await ask("POST /subjects/pads/versions", { schema: '"long"', references }),
  ];
  expect(replies.map(({ json }) => json["error_code"])).toEqual([42208, 42208]);
  // Bun's patterns give up after a million turns of a group.
  expect(qualify(`${":.:".repeat(2_000_000)}a`)).toHaveLength(1);
});

test("aliases count towards the size of a page, with each version that lists them", async () => {
  const long = "a".repeat(1_000);
  await ask("POST /subjects/aliased/versions", { schema: recordOf("a") });
  await ask("POST /subjects/aliased/versions", { schema: recordOf("b") });
  for (const end of "123") await ask(`PUT /config/${long}${end}`, { alias: "aliased" });
  const { pageBytesMax } = registryLimits;
  using _ = { [Symbol.dispose]: () => void Object.assign(registryLimits, { pageBytesMax }) };
  Object.assign(registryLimits, { pageBytesMax: 6_000 });
  expect((await ask("GET /schemas?subjectPrefix=a")).status).toBe(200);
  expect((await ask("GET /schemas?subjectPrefix=a&aliases=true")).text).toContain("limit=1");
});
