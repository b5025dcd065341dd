// GUIDs beside those of Confluent's own test data, with and without references, metadata and rules.
//
//   bun test/registry/golden-guids.ts FOLDER/core-schema-md5-golden-data.json

import assert from "node:assert/strict";
import { decodeRecord } from "../../src/registry/records.ts";

const golden = (await Bun.file(process.argv[2]).json()) as Record<string, Record<string, object>>;
let count = 0;
for (const [schemaType, guids] of Object.entries(golden.expectedHashes))
  for (const [bits, guid] of Object.entries(guids)) {
    const [references, metadata, ruleSet] = [golden.references, golden.metadata, golden.rules].map(
      (part, i) => (bits[i] === "1" ? part : null),
    );
    const schema = golden.schemas[schemaType.toLowerCase()];
    const value = JSON.stringify({ id: 1, schemaType, schema, references, metadata, ruleSet });
    const record = decodeRecord({ key: '{"keytype":"SCHEMA","subject":"s","version":1}', value });
    assert.equal(record?.keytype === "SCHEMA" && record.value?.guid, guid, `${schemaType} ${bits}`);
    count += 1;
  }
console.log(`${count} GUIDs are Confluent's`);
