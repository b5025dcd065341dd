// A configured connector in its Worker: its module, its settings with the secrets filled in, its pipeline.
//
// Promise: no secret leaves by a log line, a warning or an error.

import { RivuletError } from "../../../edge/client/client.ts";
import { innerOf } from "../../jobs/messages.ts";
import type { Task, TaskContext } from "../../jobs/task.ts";
import type { Timer } from "../../world.ts";
import { list, parseConfig, type ConfigOf, type ConfigTable, type RawConfig } from "../config.ts";
import type { ConnectorSpec } from "../connector-spec.ts";
import { pause, type Connector, type ConnectorContext } from "../plugin.ts";
import { Pipeline } from "./pipeline.ts";
import { connectorNamed, frameworkSettingsOf, ownTransforms } from "./plugins.ts";
import { pathBelow, reveal, type Revealed } from "./secrets.ts";

export interface Instance<Module = Connector> extends Revealed {
  readonly module: Module;
  readonly pipeline: Pipeline;
  /** Of the task; a session gives the connector a signal of its own. */
  readonly context: ConnectorContext<ConfigOf<ConfigTable>>;
}

const names = list({ doc: "" });
const lists = { transforms: names, predicates: names, "topic.creation.groups": names };

type Host = TaskContext & Pick<Task, "warn" | "report">;

/** Throws ConfigError, and the Fault invalid_config. */
export async function instanceOf(
  host: Host,
  spec: Pick<ConnectorSpec, "settings" | "hidden">,
  task = { index: 0, count: 1 },
): Promise<Instance> {
  const { client, folders, world, signal, allowPrivate } = host;
  const { raw, redact } = reveal(spec, folders.secrets);
  const log: TaskContext["log"] = (level, message) => host.log(level, redact(message));
  const warn: Task["warn"] = (name, message) => host.warn(name, message && redact(message));
  try {
    const module = await connectorNamed(raw["connector.class"], folders.plugins);
    const own = await ownTransforms(raw, folders.plugins);
    const pipeline = await Pipeline.open(raw, { client, own, warn });
    const unknown = unknownIn(raw, { ...frameworkSettingsOf(module), ...module.config });
    if (unknown.length > 0)
      warn("settings", `These settings have no effect: ${unknown.join(", ")}`);
    const context: Instance["context"] = {
      config: parseConfig(module.config, raw),
      name: spec.settings["name"],
      raw,
      task,
      signal,
      world,
      allowPrivate,
      log,
      file: (path) => pathBelow(folders.files, path, "--files"),
      warn,
      report: (values) => host.report(values),
    };
    return { module, raw, redact, pipeline, context };
  } catch (thrown) {
    throw redacted(thrown, redact);
  }
}

/** The same error, without secrets in its message and in those of its causes. */
export function redacted(thrown: unknown, redact: Revealed["redact"]): unknown {
  let error = thrown;
  for (let depth = 0; error instanceof Error && depth < 5; depth += 1) {
    Object.defineProperty(error, "message", { value: redact(error.message) });
    error = innerOf(error);
  }
  return typeof thrown === "string" ? redact(thrown) : thrown;
}

/** Longer than the client tries one request: a cause that lasts has ended the next session by then. */
const setbackShownMs = 180_000;

/** Calls `session` until the task ends: again when it returns, when another has raised the fence, and when a commit has no
 *  answer. Each begins by raising the fence and reading what counts. */
export async function inSessions(task: Task, session: () => Promise<void>): Promise<void> {
  let shown: Timer | undefined;
  using _ = { [Symbol.dispose]: () => shown?.cancel() };
  while (!task.signal.aborted) {
    try {
      await session();
    } catch (thrown) {
      const isPassing =
        thrown instanceof RivuletError &&
        (thrown.code === "producer_fenced" ||
          thrown.code === "topic_recreated" ||
          thrown.retryable);
      if (!isPassing) throw thrown;
      task.log("warn", `Going on from what was committed: ${thrown.message}`);
      // Else a task that can never begin, or write, would show as running and no more.
      if (thrown.retryable) {
        task.warn("setback", `It had to begin anew in the last three minutes: ${thrown.message}`);
        shown?.cancel();
        shown = task.world.setTimer(setbackShownMs, () => task.warn("setback", null));
      }
      await pause(task, 200 + 300 * task.world.random());
    }
  }
}

/** What stands below a converter, or below a name that its list has, is left to that one. */
function unknownIn(raw: RawConfig, table: ConfigTable): string[] {
  const known = new Set(Object.entries(table).flatMap(([name, row]) => [name, ...row.aliases]));
  const { transforms, predicates, "topic.creation.groups": groups } = parseConfig(lists, raw);
  const prefixes = [
    ...["key", "value", "header"].map((side) => `${side}.converter.`),
    ...transforms.map((name) => `transforms.${name}.`),
    ...predicates.map((name) => `predicates.${name}.`),
    ...["default", ...groups].map((name) => `topic.creation.${name}.`),
  ];
  return Object.keys(raw).filter(
    (name) => !known.has(name) && !prefixes.some((prefix) => name.startsWith(prefix)),
  );
}
