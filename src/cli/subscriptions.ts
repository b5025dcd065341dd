// rivulet subscriptions: put, list, describe, attempts, test, pause, resume, rotate, delete.

import { plural } from "../plural.ts";
import { Client, everyRefusal, segment, type Ask } from "./client.ts";
import type { Invocation, Run } from "./commands.ts";
import { escapeControls, tableLines } from "./format.ts";
import { print, tell } from "./outcome.ts";

/** The members of answers that these commands print; there may be more. */
interface Attempt {
  readonly time: number;
  readonly tookMs: number;
  readonly attempt: number;
  readonly records: number;
  readonly status: number | null;
  readonly error: string | null;
}

interface Subscription extends Record<"name" | "state" | "url" | "group" | "owner", string> {
  readonly topics: readonly string[];
  readonly secret?: string;
  readonly status: {
    readonly node: number;
    readonly problem: string | null;
    readonly lag: number | null;
    readonly lastAttempt: Attempt | null;
  };
}

export const put: Run = async (call) => {
  const { options } = call;
  const [name, topics, url] = call.positionals;
  const settings = {
    group: options.shareGroup ?? name,
    topics: topics.split(","),
    url,
    from: options.leaseFrom,
    ordered: options.pushOrder,
    batch: { maxRecords: options.pushBatch, lingerMs: options.pushLinger },
    concurrency: options.pushConcurrency,
    retry: { attempts: options.pushAttempts },
    deadLetterTopic: options.deadLetterTopic,
    filter: options.where === null ? null : { where: options.where },
    decode: options.decode || null,
    fields: options.pushFields,
  };
  const body = JSON.stringify(settings, (_, value: unknown) => value ?? undefined);
  const before = await ask<Partial<Subscription> | null>(call, "", { accept: everyRefusal });
  const made = await ask<Subscription>(call, "", { method: "PUT", body });
  if (made.secret === undefined)
    return await tell(call, made, [`Changed ${name}`, ...differences(before, made)].join("\n"));
  if (!options.json) await call.terminal.out(`${made.secret}\n`);
  return await tell(
    call,
    made,
    `Made ${name}. Give this secret to its target: it is not shown again`,
  );
};

/** A line each: an option that is left out goes back to its default, which people do not expect. */
function differences(before: Partial<Subscription> | null, after: object): readonly string[] {
  if (before?.topics === undefined) return [];
  const { status: _, ...settings } = before;
  return Object.keys({ ...settings, ...after }).flatMap((name) => {
    const [was, is] = [settingIn(settings, name), settingIn(after, name)];
    return was === is ? [] : `  ${name} was ${was}, is ${is}`;
  });
}

const settingIn = (of: object, name: string): string =>
  name in of ? JSON.stringify(of[name as keyof typeof of]) : "not set";

export const list: Run = async (call) => {
  const { options, terminal } = call;
  const all = await Array.fromAsync(
    new Client(options).items<Subscription>("/v1/subscriptions", { status: "true" }),
  );
  if (all.length === 0 && !options.json)
    terminal.say("There are no subscriptions. See: rivulet subscriptions put --help");
  for (const one of all) {
    const state = isFailing(one) ? "failing" : one.state;
    const cells = [one.name, state, one.topics.join(), one.url];
    await print(call, one, [cells.join("\t")]);
  }
  return 0;
};

const post = { method: "POST" } as const;

export const byVerb = {
  async describe(call) {
    const one = await ask<Subscription>(call, "");
    const { node, problem, lag, lastAttempt } = one.status;
    const rows = [
      ["  state", `${one.state}${isFailing(one) ? " and failing" : ""}, at node ${node}`],
      ["  pushes", `${one.topics.join(", ")} to ${one.url}`],
      ["  reads as", `${one.owner}, in the group ${one.group}`],
      ["  lag", lag === null ? "not known" : plural(lag, "record")],
      ["  last attempt", lastAttempt === null ? "none" : cellsOf(lastAttempt).join("  ")],
      ...(problem === null ? [] : [["  problem", problem]]),
    ];
    await print(call, one, [one.name, ...tableLines(rows)]);
    return problem === null && !isFailing(one) && one.state !== "ended" ? 0 : 1;
  },
  async attempts(call) {
    const answer = await ask<{ readonly items: readonly Attempt[] }>(call, "/attempts");
    const head = ["time", "attempt", "records", "took", "answer"];
    return await print(call, answer, tableLines([head, ...answer.items.map(cellsOf)]));
  },
  async test(call) {
    const attempt = await ask<Attempt>(call, "/test", post);
    await print(call, attempt, [`${answerText(attempt)}, after ${attempt.tookMs} ms`]);
    return attempt.error === null ? 0 : 1;
  },
  pause: async (call) => await tell(call, await ask(call, "/pause", post), "Paused"),
  resume: async (call) => await tell(call, await ask(call, "/resume", post), "Resumed"),
  async rotate(call) {
    const body = { keepMs: call.options.keepSecret ?? undefined };
    const answer = await ask<{ readonly secret: string }>(call, "/rotate", { ...post, body });
    return await print(call, answer, [answer.secret]);
  },
  delete: async (call) => await tell(call, await ask(call, "", { method: "DELETE" }), "Deleted"),
} satisfies Record<string, Run>;

const isFailing = ({ state, status: { problem, lastAttempt } }: Subscription): boolean =>
  state === "active" && (problem !== null || typeof lastAttempt?.error === "string");

const cellsOf = (one: Attempt): readonly string[] => [
  new Date(one.time).toISOString(),
  `#${one.attempt}`,
  plural(one.records, "record"),
  `${one.tookMs} ms`,
  answerText(one),
];

/** A stranger wrote it. */
function answerText({ status, error }: Attempt): string {
  const text = [status ?? [], error ?? []].flat().join(" ").replaceAll(/\s+/g, " ").trim();
  return escapeControls(text);
}

async function ask<Answer>({ options, positionals }: Invocation, below: string, how?: Ask) {
  const path = `/v1/subscriptions/${segment(positionals[0])}${below}`;
  return (await new Client(options).ask(path, how)).json as Answer;
}
