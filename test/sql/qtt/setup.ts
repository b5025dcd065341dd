// The topics and schemas that are there before a case's first statement, with the ids that ksqlDB's runner gives them:
// cases say VALUE_SCHEMA_ID=2 and rely on the order in which it registers.

import { SqlError } from "../../../src/sql/errors.ts";
import type { SchemaBody } from "../../../src/registry/schema-body.ts";
import { Sandbox } from "../../../src/sql/sandbox.ts";
import type { Case, CaseTopic, Json } from "./cases.ts";

export const anyTopic = { partitions: 4, replicas: 1 };

export async function setUp(test: Case, sandbox: Sandbox): Promise<void> {
  const declared = new Map((test.topics ?? []).map((topic) => [topic.name, topic]));
  const made = await schemasOfStatements(test, sandbox.settings);
  for (const { name, partitions, replicas } of declared.values())
    if (partitions !== undefined)
      sandbox.topics.set(name, { partitions: Number(partitions), replicas: Number(replicas ?? 1) });
  const names = new Set([
    ...declared.keys(),
    ...made.topics,
    ...[...(test.outputs ?? []), ...(test.inputs ?? [])].map(({ topic }) => topic),
  ]);
  const subjects = inJavaOrder([...names]).flatMap((name) =>
    (["key", "value"] as const).map((part) => {
      const topic = declared.get(name);
      const subject = `${name}-${part}`;
      return {
        subject,
        id: topic?.[`${part}SchemaId`],
        body: (topic && declaredSchema(topic, part, sandbox)) ?? made.schemas.get(subject),
      };
    }),
  );
  for (const { subject, id, body } of subjects)
    if (body && id) sandbox.schemas.add(subject, body, Number(id));
  for (const { subject, id, body } of subjects) if (body && !id) sandbox.schemas.add(subject, body);
}

/** What the statements that list their columns would register. */
async function schemasOfStatements(
  test: Case,
  settings: Sandbox["settings"],
): Promise<{ topics: string[]; schemas: Map<string, SchemaBody> }> {
  const scratch = new Sandbox({ anyTopic, settings });
  const schemas = new Map<string, SchemaBody>();
  for (const text of test.statements.filter((each) => !/\bSELECT\b/i.test(each)))
    try {
      for (const plan of await scratch.run(text))
        if (plan.kind === "change")
          for (const { subject, body } of plan.registerSchemas) schemas.set(subject, body);
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
    }
  return { topics: [...scratch.topics.keys()], schemas };
}

/** Above the ids of the cases. */
let referenceId = 1_000;

function declaredSchema(
  topic: CaseTopic,
  part: "key" | "value",
  sandbox: Sandbox,
): SchemaBody | undefined {
  const schema = topic[`${part}Schema`];
  const body = schema ? bodyOf(schema, topic[`${part}Format`] ?? "AVRO") : undefined;
  const references = (topic[`${part}SchemaReferences`] ?? []).map(
    ({ name, format, schema: other }) => {
      sandbox.schemas.add(name, bodyOf(other, format)!, referenceId++);
      return { name, subject: name, version: 1 };
    },
  );
  return body && { ...body, references };
}

function bodyOf(schema: Json, format: string): SchemaBody | undefined {
  const schemaType = (
    { AVRO: "AVRO", JSON: "JSON", JSON_SR: "JSON", PROTOBUF: "PROTOBUF" } as const
  )[format.toUpperCase()];
  return (
    schemaType && {
      schemaType,
      schema: schemaType === "PROTOBUF" ? (schema as string) : JSON.stringify(schema),
    }
  );
}

/** As a java.util.HashMap of 16 buckets gives its keys. */
const inJavaOrder = (names: readonly string[]): string[] =>
  names.toSorted((one, other) => bucketOf(one) - bucketOf(other));

function bucketOf(name: string): number {
  let hash = 0;
  for (let at = 0; at < name.length; at++) hash = (Math.imul(hash, 31) + name.charCodeAt(at)) | 0;
  return (hash ^ (hash >>> 16)) & 15;
}
