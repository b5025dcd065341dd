// The kind of job "connector": its tasks, and the questions that need a connector's code, which never runs in the node itself.

import { RivuletError } from "../../../edge/client/client.ts";
import { anonymous } from "../../authorize.ts";
import { Fault } from "../../errors.ts";
import type { Task, TaskContext } from "../../jobs/task.ts";
import { parseConfig } from "../config.ts";
import { sinkSettings, type ConnectorSpec, type Questions } from "../connector-spec.ts";
import { alterOffsets, offsetsOf } from "./alter-offsets.ts";
import { check } from "./check.ts";
import { inSessions, instanceOf, redacted } from "./instance.ts";
import { allConnectors, connectorNamed, infoOf } from "./plugins.ts";
import { preview } from "./preview.ts";
import { Progress } from "./progress.ts";
import { reveal } from "./secrets.ts";
import { SinkSession } from "./sink-task.ts";
import { SourceSession } from "./source-task.ts";

const keyless = `The connector was saved without a key, so it runs as ${anonymous.principal}, who lacks a right. To give it yours, save it again: by "rivulet connect create", or in the console`;

export async function run(given: Task<ConnectorSpec>): Promise<void> {
  const { spec, index } = given;
  const instance = await instanceOf(given, spec.config, { index, count: spec.tasks });
  const { module, context } = instance;
  // These leave out the secrets: a topic's name may be made of one.
  const task = { ...given, log: context.log.bind(context), warn: context.warn.bind(context) };
  const progress = new Progress(instance);
  // The one question to a running task.
  task.answer(async function* forgetTopics() {
    yield progress.forgetTopics();
  });
  const session = () =>
    module.type === "source"
      ? new SourceSession(task, { ...instance, module }, progress)
      : new SinkSession(task, { ...instance, module }, progress);
  await inSessions(task, () => session().run()).catch((thrown: unknown) => {
    // The door's advice, to send a header, is of no use to a task.
    const lacksKey =
      spec.principal === anonymous.principal &&
      thrown instanceof RivuletError &&
      thrown.code === "authentication_failed";
    const told = lacksKey ? new Fault("authentication_failed", keyless, { cause: thrown }) : thrown;
    throw redacted(told, instance.redact);
  });
}

export async function* transient(question: unknown, host: TaskContext): AsyncGenerator {
  const { verb, of } = question as { readonly verb: keyof Questions; readonly of: never };
  yield await answers(host)[verb](of);
}

function answers(host: TaskContext): Questions {
  const { client, folders } = host;
  const setting = "errors.deadletterqueue.topic.name";
  const deadLettersOf = (spec: ConnectorSpec) =>
    parseConfig(sinkSettings, reveal(spec, folders.secrets).raw)[setting];
  return {
    plugins: async () => (await allConnectors(folders.plugins)).map(infoOf),
    plugin: async (of) => infoOf(await connectorNamed(of.class, folders.plugins)),
    check: ({ settings }) => check(settings, folders),
    async preview({ settings }) {
      const { spec } = await check(settings, folders);
      const warnings = new Map<string, string | null>();
      const warn: Task["warn"] = (name, message) => void warnings.set(name, message);
      const instance = await instanceOf({ ...host, warn, report: ignore }, spec);
      const items = await preview(instance, host).catch((thrown: unknown) => {
        const why = thrown instanceof Error ? thrown.message || thrown.name : String(thrown);
        throw new Fault("invalid_config", `The preview has failed: ${instance.redact(why)}`);
      });
      return { items, warnings: [...warnings.values()].filter((message) => message !== null) };
    },
    offsets: (of) => offsetsOf(client, of),
    async alterOffsets(of) {
      const retried = of.spec.retryEnds === undefined ? null : deadLettersOf(of.spec);
      await alterOffsets(client, { ...of, retried }, host.world.now());
      return null;
    },
    async deadLetterEnds({ name, spec }) {
      const topic = deadLettersOf(spec);
      if (spec.type !== "sink" || topic === null)
        throw new Fault("invalid_request", `Connector ${name} is no sink with ${setting}`);
      return (await client.admin.listOffsets(topic, "latest")).map(({ offset }) => offset!);
    },
  };
}

const ignore = (): void => undefined;
