// The registry's rules over HTTP, as scripts: request, body, and what the answer must hold.

import { afterAll, beforeEach, expect, spyOn, test } from "bun:test";
import { startSecureNode } from "../security/secure-node.ts";
import { recordOf, registryAt } from "./client.ts";

const { node, admin, stop } = await startSecureNode({ kafka: null });
afterAll(stop);
beforeEach(() => node.broker.topics.delete("_schemas"));
const ask = registryAt(node.registry, { authorization: `Bearer ${admin}` });

const [x, y] = [{ schema: recordOf("x") }, { schema: recordOf("y") }];
const needsZ = { schema: '{"type":"record","name":"Order","fields":[{"name":"z","type":"int"}]}' };
const refers = { schema: '["Order"]', references: [{ name: "Order", subject: "a", version: -1 }] };
const [toA, toB] = ["POST /subjects/a/versions", "POST /subjects/b/versions"];
const owned = { properties: { owner: "eve" } };
const rule = { name: "r", type: "CEL" };
const pii = { schemaEntity: { entityPath: "Order.x", entityType: "sr_field" }, tags: ["PII"] };

/** A number is the error code, or 200; a string is a part of the body. */
type Line = readonly [request: string, body: unknown, answer: number | string | object];

const scripts: Readonly<Record<string, readonly Line[]>> = {
  "one schema has one id in all subjects, and ids count by context": [
    [toA, x, { id: 1, version: 1 }],
    [toB, { schema: ` ${x.schema}` }, { id: 1 }],
    ["POST /contexts/.eu/subjects/c/versions", y, { id: 1 }],
    ["GET /schemas/ids/1", null, x],
    ["GET /schemas/ids/1?subject=c", null, y],
    ["GET /contexts", null, [".", ".eu"]],
    ["DELETE /contexts/.eu", null, 42211],
  ],
  "an incompatible schema is refused with the reason": [
    [toA, x, 200],
    [toA, needsZ, "READER_FIELD_MISSING_DEFAULT_VALUE"],
    ["PUT /config/a", { compatibility: "FORWARD" }, 200],
    [toA, needsZ, { version: 2 }],
  ],
  "deletion is soft first, spares what is referred to, and frees no id": [
    [toA, x, 200],
    [toB, refers, { id: 2, references: [{ version: 1 }] }],
    ["GET /schemas/ids/2?format=resolved", null, "fields"],
    ["DELETE /subjects/a", null, 42206],
    ["DELETE /subjects/b?permanent=true", null, 40405],
    ["DELETE /subjects/b", null, [1]],
    ["GET /schemas/ids/2", null, 200],
    ["DELETE /subjects/b?permanent=true", null, [1]],
    ["GET /schemas/ids/2", null, 40403],
    [toB, y, { id: 3, version: 1 }],
  ],
  "what a soft-deleted schema refers to is not deleted permanently": [
    [toA, x, 200],
    [toB, refers, { id: 2 }],
    ["DELETE /subjects/b", null, [1]],
    ["DELETE /subjects/a", null, [1]],
    ["DELETE /subjects/a?permanent=true", null, 42206],
    ["DELETE /subjects/a/versions/1?permanent=true", null, "id 2 permanently first"],
    ["PUT /mode/a", { mode: "IMPORT" }, 42206],
    ["GET /schemas/ids/2?format=resolved", null, "fields"],
    ["GET /schemas/ids/2/versions?deleted=true", null, [{ subject: "b", version: 1 }]],
    ["DELETE /subjects/b?permanent=true", null, [1]],
    ["DELETE /subjects/a?permanent=true", null, [1]],
  ],
  "soft-deleted subjects that refer to each other go version by version": [
    ["PUT /config", { compatibility: "NONE" }, 200],
    [toA, x, 200],
    [toB, refers, 200],
    [toA, { ...refers, references: [{ name: "b", subject: "b", version: 1 }] }, { id: 3 }],
    ["DELETE /subjects/a/versions/2", null, 200],
    ["DELETE /subjects/b", null, [1]],
    ["DELETE /subjects/a", null, [1]],
    ["DELETE /subjects/a?permanent=true", null, "id 2 permanently first"],
    ["DELETE /subjects/b?permanent=true", null, "id 3 permanently first"],
    ["DELETE /subjects/a/versions/2?permanent=true", null, 200],
    ["DELETE /subjects/b?permanent=true", null, [1]],
    ["DELETE /subjects/a?permanent=true", null, [1]],
  ],
  "a subject's config and mode stay until its last version is deleted permanently": [
    [toA, x, 200],
    ["PUT /config/a", { compatibility: "FULL" }, 200],
    ["PUT /mode/a", { mode: "READWRITE" }, 200],
    ["DELETE /subjects/a", null, [1]],
    [toA, y, { version: 2 }],
    ["DELETE /subjects/a/versions/2", null, 200],
    ["DELETE /subjects/a/versions/2?permanent=true", null, 200],
    ["GET /config/a", null, { compatibilityLevel: "FULL" }],
    ["GET /mode/a", null, 200],
    ["DELETE /subjects/a/versions/1?permanent=true", null, 200],
    ["GET /config/a", null, 40408],
    ["GET /mode/a", null, 40409],
    [toA, x, 200],
    ["DELETE /subjects/a", null, 200],
    ["PUT /config/a", { compatibility: "FULL" }, 200],
    ["DELETE /subjects/a?permanent=true", null, 200],
    ["GET /config/a", null, 40408],
  ],
  "in Avro the order of properties does not count, that of fields does": [
    [toA, { schema: '{"type":"int","a":[{"c":1,"d":2}],"b":1}' }, { id: 1 }],
    ["POST /subjects/a", { schema: '{"type":"int","b":1,"a":[{"d":2,"c":1}]}' }, { id: 1 }],
    [toA, { schema: '{"type":"int","b":1,"a":[{"c":1,"d":2}]}' }, { id: 1, version: 1 }],
    ["POST /subjects/a", { schema: '{"type":"int","b":2,"a":[{"c":1,"d":2}]}' }, 40403],
    [toB, { schema: recordOf("x", "y") }, 200],
    ["POST /subjects/b", { schema: recordOf("y", "x") }, 40403],
  ],
  "an Avro schema is found with its doubles as Java spells them": [
    [toA, { schema: '{"type":"int","a":[0.00,1.50,0.0001,1e7]}' }, { id: 1 }],
    ["POST /subjects/a", { schema: '{"type":"int","a":[0.0,1.5,1.0E-4,1.0E7]}' }, { id: 1 }],
    ["POST /subjects/a", { schema: '{"type":"int","a":[0,1.5,1.0E-4,1.0E7]}' }, 40403],
    ["POST /subjects/a", { schema: '{"type":"int","a":[-0.0,1.5,1.0E-4,1.0E7]}' }, 40403],
  ],
  "versions that differ only in the order of properties each keep their clients": [
    ["PUT /mode", { mode: "IMPORT" }, 200],
    [toA, { schema: '{"type":"int","a":1,"b":2}', metadata: owned, id: 1 }, 200],
    [toA, { schema: '{"type":"int","b":2,"a":1}', metadata: owned, id: 2 }, 200],
    ["DELETE /mode", null, 200],
    ["POST /subjects/a", { schema: '{"type":"int","a":1,"b":2}' }, { id: 1 }],
    [toA, { schema: '{"type":"int","a":1,"b":2}' }, { id: 1 }],
    [toA, { schema: '{"type":"int","b":2,"a":1}' }, { id: 2 }],
    [toB, { schema: '{"type":"int","a":9007199254740993}' }, 200],
    ["POST /subjects/b", { schema: '{"type":"int","a":9007199254740992}' }, 40403],
  ],
  "an invalid Avro name is refused only in a new version": [
    ["PUT /mode", { mode: "IMPORT" }, 200],
    [toA, { schema: recordOf("a-b"), id: 7 }, 200],
    ["DELETE /mode", null, 200],
    ["POST /subjects/a", { schema: recordOf("a-b") }, { id: 7 }],
    [toA, { schema: recordOf("a-b") }, { id: 7 }],
    [toA, { schema: recordOf("a-b", "x") }, "A name must be"],
    [toB, { schema: '{"type":"enum","name":"E","symbols":["1"]}' }, "A name must be"],
    [toB, { schema: '{"type":"fixed","name":"a-b","size":1}' }, "A name must be"],
    [toA, x, { id: 8 }],
    ["PUT /config/a", { validateNewSchemas: false }, 200],
    [toA, { schema: recordOf("a-b", "x") }, { id: 9 }],
  ],
  "an import keeps ids, and overwrites none": [
    [toA, { ...x, id: 7 }, 42205],
    ["PUT /mode", { mode: "IMPORT" }, 200],
    [toA, { ...x, id: 7, version: 3 }, { id: 7, version: 3 }],
    [toB, { ...y, id: 7 }, 42205],
    ["DELETE /mode", null, 200],
    [toA, y, { id: 8, version: 4 }],
  ],
  "metadata and rules are merged and inherited; tags make a version": [
    ["PUT /config", { defaultMetadata: { properties: { team: "shop" } } }, 200],
    [toA, { ...x, ruleSet: { domainRules: [rule, rule] } }, 42210],
    [
      toA,
      { ...x, ruleSet: { domainRules: [rule] } },
      { metadata: { properties: { team: "shop" } } },
    ],
    [toA, x, { version: 1 }],
    ["POST /subjects/a/versions/1/tags", { tagsToAdd: [pii] }, "PII"],
    [
      "GET /subjects/a/metadata?key=team&value=shop",
      null,
      { version: 2, ruleSet: { domainRules: [rule] } },
    ],
  ],
  "bad input gets Confluent's codes": [
    [toA, "{", 400],
    [toA, { schema: "[".repeat(100_000) }, 42201],
    [toA, { schema: JSON.stringify({ type: "int", note: "x".repeat(1_000_000) }) }, 42209],
    ["POST /subjects/%00/versions", x, 42208],
    ["GET /subjects/%ff/versions", null, 400],
    ["GET /subjects/a/versions/2147483648", null, 42202],
    ["GET /associations/resources/-/a", null, 404],
  ],
};

for (const [name, lines] of Object.entries(scripts))
  test(
    name,
    async () => {
      for (const [line, body, wanted] of lines) {
        const { status, json, text } = await ask(line, body ?? undefined);
        if (typeof wanted === "number") expect(json.error_code ?? status, line).toBe(wanted);
        else if (typeof wanted === "string") expect(text, line).toContain(wanted);
        else expect(json, line).toMatchObject(wanted);
      }
    },
    60_000,
  );

test("a version that differs only in order comes with a warning", async () => {
  await ask(toA, { schemaType: "JSON", schema: '{"type":"string","title":"t"}' });
  const { headers } = await ask(toA, {
    schemaType: "JSON",
    schema: '{"title":"t","type":"string"}',
  });
  expect(headers.get("warning")).toContain("normalize=true");
}, 60_000);

const withFields = {
  AVRO: recordOf,
  PROTOBUF: (...names: string[]) =>
    `syntax = "proto3"; message Order { ${names.map((name, at) => `string ${name} = ${at + 1};`).join(" ")} }`,
  JSON: (...names: string[]) =>
    JSON.stringify({ properties: Object.fromEntries(names.map((name) => [name, {}])) }),
};

test.each([
  ["AVRO", "Order"],
  ["PROTOBUF", "Order"],
  ["JSON", "object"],
] as const)(
  "%s: tags pass to the fields that the next version keeps, and are found",
  async (schemaType, path) => {
    const schemaTagsToAdd = ["x", "y"].map((name) => ({
      schemaEntity: { entityPath: `${path}.${name}`, entityType: "sr_field" },
      tags: ["PII"],
    }));
    const found = async (tag: string) =>
      (await ask(`GET /subjects/a/versions/latest?findTags=${tag}`)).json["schemaTags"];
    await ask(toA, { schemaType, schema: withFields[schemaType]("x", "y"), schemaTagsToAdd });
    expect(await found("*")).toEqual(schemaTagsToAdd);
    const propagate = (...names: string[]) =>
      ask(toA, { schemaType, schema: withFields[schemaType](...names), propagateSchemaTags: true });
    // It may be y under another name.
    expect((await propagate("x", "z")).json).toMatchObject({
      error_code: 42201,
      message: expect.stringContaining(`${path}.y has tags and is gone, and ${path}.z is new`),
    });
    await propagate("x");
    await propagate("x", "z");
    expect(await found("PII")).toEqual(schemaTagsToAdd.slice(0, 1));
    expect(await found("OTHER")).toEqual([]);
  },
);

const [plain, secret] = [{ type: "string" }, { type: "string", "confluent:tags": ["PII"] }];
const person = (ssn: object, title?: string) => ({ title, type: "object", properties: { ssn } });
const withPart = (part: object) => ({
  schemaType: "JSON",
  schema: JSON.stringify({ properties: { part } }),
});
const [none, firm] = [{ type: "null" }, person(plain, "Firm")];

test.each<[string, object, (ssn: object) => object]>([
  ["becomes nullable", person(secret), (ssn) => ({ anyOf: [person(ssn), none] })],
  ["is no longer nullable", { oneOf: [none, person(secret)] }, (ssn) => person(ssn)],
  [
    "changes places with null",
    { oneOf: [person(secret), none] },
    (ssn) => ({ oneOf: [none, person(ssn)] }),
  ],
  [
    "gets an alternative in front",
    { oneOf: [person(secret, "Person"), plain] },
    (ssn) => ({ oneOf: [firm, person(ssn, "Person"), plain] }),
  ],
  [
    "was alone beside null, and gets an alternative in front",
    { oneOf: [person(secret, "Person"), none] },
    (ssn) => ({ oneOf: [firm, person(ssn, "Person"), none] }),
  ],
  [
    "loses the alternative in front",
    { oneOf: [firm, person(secret, "Person")] },
    (ssn) => ({ oneOf: [person(ssn, "Person")] }),
  ],
  [
    "has no title, and loses the alternative in front",
    { oneOf: [{ type: "array", items: plain }, person(secret), none] },
    (ssn) => ({ oneOf: [person(ssn), none] }),
  ],
  ["is a text, and no longer nullable", { oneOf: [none, secret] }, (ssn) => ssn],
  [
    "gets another title",
    { oneOf: [firm, person(secret, "Person")] },
    (ssn) => ({ oneOf: [firm, person(ssn, "Human")] }),
  ],
  [
    "gets its first title",
    { oneOf: [person(secret), person(plain)] },
    (ssn) => ({ oneOf: [person(ssn, "Person"), person(plain)] }),
  ],
  [
    "differs from its neighbour only by its place",
    { oneOf: [person(plain), person(secret)] },
    (ssn) => ({ oneOf: [person(plain), person(ssn), person(plain)] }),
  ],
  [
    "has dots in its names",
    { properties: { a: plain, "a.b": person(secret) }, $defs: { "shop.Person": person(secret) } },
    (ssn) => ({
      properties: { a: plain, "a.b": person(ssn), c: plain },
      $defs: { "shop.Person": person(ssn) },
    }),
  ],
])("JSON: tags stay with a part that %s", async (_, earlier, later) => {
  await ask("PUT /config/a", { compatibility: "NONE" });
  await ask(toA, withPart(earlier));
  const { json } = await ask(toA, { ...withPart(later(plain)), propagateSchemaTags: true });
  expect(json).toMatchObject({ version: 2, schema: withPart(later(secret)).schema });
});

test("JSON: an alternative that takes a tagged one's place is not taken for it", async () => {
  await ask("PUT /config/a", { compatibility: "NONE" });
  await ask(toA, withPart({ oneOf: [firm, person(secret, "Person")] }));
  const later = withPart({ oneOf: [person(plain, "Human"), firm] });
  expect((await ask(toA, { ...later, propagateSchemaTags: true })).json).toMatchObject({
    message: expect.stringContaining("oneof.1.object.ssn has tags and is gone"),
  });
});

test("JSON: a field that is renamed while its alternative moves is not taken for a neighbour's", async () => {
  await ask("PUT /config/a", { compatibility: "NONE" });
  await ask(toA, withPart({ oneOf: [person(secret, "Person"), plain] }));
  const renamed = { title: "Person", properties: { taxId: plain } };
  const later = withPart({ oneOf: [firm, renamed, plain] });
  expect((await ask(toA, { ...later, propagateSchemaTags: true })).json).toMatchObject({
    message: expect.stringContaining("oneof.0.object.ssn has tags and is gone"),
  });
});

test("a caller that accepts only plain JSON gets that type", async () => {
  const { headers } = await registryAt(node.registry, { accept: "application/json" })(
    "GET /subjects",
  );
  expect(headers.get("content-type")).toBe("application/json");
});

test("what waits is bounded by its weight as objects, whatever its subjects", async () => {
  const registry = await node.broker.schemas();
  const [free, count] = [Promise.withResolvers<void>(), 40];
  const state = await registry.current();
  let [waiting, refused] = [0, 0];
  const arrived = () => waiting + refused === count && free.resolve();
  const current = spyOn(registry, "current").mockImplementation(() => {
    waiting += 1;
    arrived();
    return free.promise.then(() => state);
  });
  const body = JSON.stringify({ x: Array.from({ length: 20_000 }, () => ({})) });
  const headers = { authorization: `Bearer ${admin}`, "content-type": "application/json" };
  // Connections that have logged in before have a room of their own.
  const init = { method: "POST", headers, body, keepalive: false };
  const retag = (at: number) => fetch(`${node.registry}/subjects/s${at}/versions/1/tags`, init);
  await Promise.all(
    Array.from({ length: count }, async (_none, at) => {
      if ((await retag(at)).status === 503) refused += 1;
      arrived();
    }),
  );
  current.mockRestore();
  expect(refused).toBe(28);
  expect((await retag(0)).status).toBe(404);
}, 60_000);
