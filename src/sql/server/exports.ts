// CREATE TABLE texts for other engines. In a Worker, for the names of Protobuf's messages and Avro's fields are read from schemas.

import type { TaskContext } from "../../jobs/task.ts";
import { registryOf } from "../../streams/runtime/registry-calls.ts";
import type { RecordFormat, Source } from "../catalogue.ts";
import { SqlError } from "../errors.ts";
import { exportSource, type ExportOptions } from "../export.ts";
import { latestSchema, type Part } from "../plan/storage.ts";

export interface ExportQuestion extends ExportOptions {
  readonly sources: readonly Source[];
}

/** A text for each source: its statement, or as a comment why the engine cannot read it. */
export async function* exportTexts(
  question: ExportQuestion,
  { client, signal }: TaskContext,
): AsyncGenerator<string> {
  const registry = registryOf(client, signal);
  for (const source of question.sources) {
    const { topic } = source;
    const latest = async (part: Part, format: RecordFormat | undefined) =>
      format?.name === "PROTOBUF" || format?.name === "AVRO"
        ? (await latestSchema(topic!.name, part, { registry }))?.source
        : undefined;
    const keySchema = await latest("KEY", topic?.keyFormat);
    const schema = await latest("VALUE", topic?.valueFormat);
    try {
      yield exportSource(source, { ...question, keySchema, schema });
    } catch (thrown) {
      if (!(thrown instanceof SqlError)) throw thrown;
      yield `-- ${thrown.message.replaceAll("\n", " ")}`;
    }
  }
}
