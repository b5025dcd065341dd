import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import * as fc from "fast-check";
import { diffLines, schemaLines } from "../../edge/contract/schema-text.ts";
import { startBroker } from "../../src/testing/index.ts";
import { avroRecord, orderSchemas } from "../registry/order-schemas.ts";
import { runLine, type RunOptions } from "./memory-terminal.ts";

setDefaultTimeout(60_000);
const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());

const run = (line: string, input = "", { url } = broker) =>
  runLine(`${line} --url ${url}`, { input });
async function out(...asked: Parameters<typeof run>): Promise<string> {
  const ran = await run(...asked);
  expect(ran.code, ran.err).toBe(0);
  return ran.out;
}
const user = (fields: Record<string, unknown>) => JSON.stringify(avroRecord("User", fields));

test("a person registers, breaks compatibility, and reads why", async () => {
  expect(await out("schema register users -", user({ id: "int" }))).toBe(
    "users version 1 has id 1\n",
  );
  const breaking = user({ id: "int", mail: "string" });
  const why =
    "The schema is not compatible:\n  The field 'mail' at path '/fields/1' in the new schema has no default value and is missing in the old schema; give it a default";
  expect(await run("schema check users -", breaking)).toMatchObject({ code: 1, out: `${why}\n` });
  expect(await run("schema register users -", breaking)).toMatchObject({
    code: 1,
    err: `rivulet: ${why}`,
  });
  expect(await run("schema check users -", '{"type":"recrd"}')).toMatchObject({
    code: 1,
    out: "",
    err: expect.stringMatching(/^rivulet: Invalid schema/),
  });
  expect(await out("schema config users --compatibility forward")).toContain("=FORWARD");
  await out("schema register users -", breaking);
  expect((await out("schema diff users")).match(/^[+-] .*/gm)).toEqual([
    '+    {"name": "mail", "type": "string"}',
  ]);
  expect(await out("schema get --id 1")).toBe(await out("schema get users --version 1"));
  expect(await out("schema list")).toBe("users  version 2  id 2  AVRO\n");
  expect(await out("schema config users --inherit")).toContain("=BACKWARD");
  expect((await run("schema delete users --permanent")).err).toContain("40405");
  expect(await out("schema delete users")).toBe("Soft-deleted 2 versions of users\n");
  await out("schema delete users --permanent");
});

test("what is done through an alias is told under the subject that it stands for", async () => {
  await out("schema config nickname --set alias=shared");
  expect(await out("schema register nickname -", '"int"')).toStartWith("shared version 1");
  expect(await out("schema delete nickname")).toBe("Soft-deleted 1 version of shared\n");
  expect(await out("schema delete nickname --permanent")).toBe("Removed 1 version of shared\n");
  await out("schema config nickname --inherit");
});

test("the format is seen from the text, and each has its types", async () => {
  for (const [type, schema] of Object.entries(orderSchemas)) {
    await out(`schema register ${type} -`, schema);
    expect(await out(`schema types ${type}`)).toMatch(/count\??: number/);
  }
});

const timeless = (text: string) => text.replaceAll(/"ts":\d+/g, "");

test("an export is imported with ids, references, contexts, deletions and settings; twice too", async () => {
  for (const id of ["int", "long"]) await out("schema register :.eu:user -", user({ id }));
  await out("schema register :.eu:a/b - --reference User=:.eu:user", '["null","User"]');
  expect(await out("schema types :.eu:a/b")).toContain("id: number");
  await out("schema delete :.eu:user --version 1");
  await out("schema config :.eu:user --set normalize=true");
  await out("schema mode :.eu:user --to readonly");
  const exported = await out("schema export");
  expect(exported).toMatch(/"deleted":true.*READONLY/s);
  await using other = await startBroker();
  for (let round = 0; round < 2; round++) await out("schema import -", exported, other);
  const again = await out(`schema export --source ${other.url}/compat/registry`);
  expect(timeless(again)).toBe(timeless(exported));
});

test("take-over --release stops registrations until the next take-over", async () => {
  await out("schema take-over --release");
  expect((await run("schema register late -", '"int"')).err).toContain("take-over");
  await out("schema take-over");
  await out("schema register late -", '"int"');
});

test("produce and consume take the properties of kafka-avro-console-*", async () => {
  const properties = [
    `value.schema=${user({ id: ["null", "long"] })}`,
    'key.schema="string"',
    "parse.key=true",
    "key.separator=|",
  ];
  const produce = `produce logins --property ${properties.join(" --property ")}`;
  await out(produce, '"a"|{"id":{"long":9007199254740993}}\n');
  expect((await run(produce, '"a"|{"id":1}\n"a"|{"id":"x"}\n')).err).toContain(
    'in line 2, value/id must be null or long, got "x"',
  );
  expect(await out("consume logins --until-end --decode")).toBe('{"id":9007199254740993}\n');
  expect(
    await out(
      "consume logins --until-end --property print.key=true --property print.offset=true --property print.schema.ids=true",
    ),
  ).toMatch(/^Offset:0\t"a"\t\d+\t\{.*\}\t\d+\n$/);
});

test("consume names --decode once, to a person who sees records with a schema's id", async () => {
  await out('produce framed --property value.schema="int"', "1\n2\n");
  await out("produce longs", "\0\0\0\0\0\0\0\u0007\n");
  const screen = { columns: 80, rows: 24 };
  const told = async (rest: string, options: RunOptions = { screen }) =>
    (await runLine(`consume ${rest} --until-end --url ${broker.url}`, options)).err;
  expect((await told("framed")).match(/--decode/g)).toHaveLength(1);
  expect(await told("framed", {})).not.toContain("--decode");
  expect(await told("framed --decode")).toBe("");
  expect(await told("longs")).toBe("");
});

test("a diff holds both texts, and indenting changes no JSON", () => {
  const lines = fc.array(fc.constantFrom("a", "b", "c"));
  fc.assert(
    fc.property(lines, lines, fc.json(), (before, after, schema) => {
      const without = (mark: string) =>
        diffLines({ before, after }).flatMap((line) => (line[0] === mark ? [] : line.slice(1)));
      expect([without("+"), without("-")]).toEqual([before, after]);
      expect(JSON.parse(schemaLines({ schema }).join("\n"))).toEqual(JSON.parse(schema));
    }),
  );
});
