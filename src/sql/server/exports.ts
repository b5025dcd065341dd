// CREATE TABLE texts for other engines. In a Worker, for a Protobuf message's name is read from its schema.

import type { TaskContext } from "../../jobs/task.ts";
import { registryOf } from "../../streams/runtime/registry-calls.ts";
import type { Source } from "../catalogue.ts";
import { SqlError } from "../errors.ts";
import { exportSource, type ExportOptions } from "../export.ts";
import { latestSchema } from "../plan/storage.ts";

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
    const latest =
      topic?.valueFormat.name === "PROTOBUF"
        ? await latestSchema(topic.name, "VALUE", { registry })
        : undefined;
    try {
      yield exportSource(source, { ...question, schema: latest?.source });
    } catch (thrown) {
      if (!(thrown instanceof SqlError)) throw thrown;
      yield `-- ${thrown.message.replaceAll("\n", " ")}`;
    }
  }
}
