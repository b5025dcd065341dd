// Records from a JSON API that is asked again and again, with the settings of Confluent's HTTP source.
//
//   http.offset.mode       ${offset} in the next request is
//   SIMPLE_INCREMENTING    the initial number, plus the records so far
//   CHAINING               a member of the last record
//   CURSOR_PAGINATION      a member of the last answer; a page that has none is asked for again, and what it gains is taken
//
// Promise: each record once, if the API gives the same records for the same offset.

import { int, list, oneOf, text, type ConfigOf } from "../../config.ts";
import { parseJson } from "../../converters/json-reader.ts";
import { anyJson } from "../../converters/json-writer.ts";
import { defineSource, pause, type SourceBatch, type SourceContext } from "../../plugin.ts";
import { isOk, toldBy } from "../../remote.ts";
import { inBatches } from "../../batches.ts";
import { checkBasis } from "../offset-basis.ts";
import {
  Endpoint,
  endpointErrors,
  endpointSettings,
  filled,
  placeholderFault,
  templateFault,
} from "./endpoint.ts";
import { Paging, type Page, type Place } from "./paging.ts";

const pointer = (doc: string) =>
  text({
    doc,
    check: (given) => (given.startsWith("/") ? null : "must be a JSON Pointer, such as /data"),
  });

const placeholders = ["${offset}", "${entityName}"];

const settings = {
  url: text({
    required: true,
    check: (url) => templateFault(url, placeholders),
    doc: "What to ask; ${offset} and ${entityName} are filled in.",
  }),
  "topic.name.pattern": text({
    required: true,
    aliases: ["topic"],
    doc: "The topic; ${entityName} is filled in.",
  }),
  "entity.names": list({ doc: "Each is asked for by itself, with an offset of its own." }),
  "http.request.method": oneOf(["GET", "POST"], { default: "GET", doc: "Of each request." }),
  "http.request.parameters": text({
    check: (query) => placeholderFault(query, placeholders),
    doc: "Added to the URL's query, such as since=${offset}&limit=100.",
  }),
  "http.request.body": text({ doc: "JSON, for POST; filled in as the URL is." }),
  "http.offset.mode": oneOf(["SIMPLE_INCREMENTING", "CHAINING", "CURSOR_PAGINATION"], {
    default: "SIMPLE_INCREMENTING",
    doc: "How ${offset} goes on.",
  }),
  "http.initial.offset": text({ default: "", doc: "${offset} in the first request." }),
  "http.response.data.json.pointer": pointer(
    "Where the records are in an answer. Left out: it is an array of them, or one.",
  ),
  "http.offset.json.pointer": pointer("For CHAINING: where the offset is in a record."),
  "http.next.page.json.pointer": pointer(
    "For CURSOR_PAGINATION: where the next page's token is in an answer.",
  ),
  "request.interval.ms": int({
    default: 60_000,
    min: 10,
    max: 86_400_000,
    doc: "The wait when there is no more to fetch.",
  }),
  ...endpointSettings,
};
type Settings = ConfigOf<typeof settings>;

const pointerOfMode = {
  CHAINING: "http.offset.json.pointer",
  CURSOR_PAGINATION: "http.next.page.json.pointer",
} as const;

/** Behind an empty page with a new token: there may be more, or the API gives a new token each time. */
const emptyPageWaitMs = 250;
/** Such tokens are committed no more often: a task that starts reads all offsets that are not compacted yet. */
const emptyCommitMs = 60_000;

export const httpSource = defineSource({
  name: "http-source",
  aliases: ["io.confluent.connect.http.HttpSourceConnector"],
  doc: "Polls a JSON API.",
  config: settings,
  validate(config) {
    const errors = { ...endpointErrors(config) };
    const mode = config["http.offset.mode"];
    if (mode !== "SIMPLE_INCREMENTING" && config[pointerOfMode[mode]] === null)
      errors[pointerOfMode[mode]] = [`${pointerOfMode[mode]} is required for ${mode}`];
    if (mode === "SIMPLE_INCREMENTING" && !/^\d{0,15}$/.test(config["http.initial.offset"]))
      errors["http.initial.offset"] = [`http.initial.offset must be a number for ${mode}`];
    return errors;
  },
  read,
});

async function* read(context: SourceContext<Settings>): AsyncGenerator<SourceBatch> {
  const { config, signal } = context;
  const names = config["entity.names"].length > 0 ? config["entity.names"] : [""];
  const initial =
    config["http.initial.offset"] ||
    (config["http.offset.mode"] === "SIMPLE_INCREMENTING" ? "0" : "");
  // A request without ${offset} is the same each time: it is a reading, taken once an interval.
  const isPaged = requestOf(config).includes("${offset}");
  const by = {
    SIMPLE_INCREMENTING: isPaged ? "SIMPLE_INCREMENTING" : "requests without ${offset}",
    CHAINING: `CHAINING ${config["http.offset.json.pointer"]}`,
    CURSOR_PAGINATION: "CURSOR_PAGINATION",
  }[config["http.offset.mode"]];
  const places = names.map((entityName): Place => {
    const stored = context.offset({ entityName });
    if (isPaged) checkBasis(stored, [by], entityName || "the API");
    const { offset = initial, seen = 0 } = stored ?? {};
    return { offset: String(offset), seen: Number(seen) };
  });
  const committed = places.map(({ offset }) => ({ offset, atMs: -Infinity }));
  const warners = names.map(
    (entity) => (name: string, message: string | null) =>
      context.warn(`${name} ${entity}`, message && (entity && `${entity}: `) + message),
  );
  const pagings = warners.map((warn) => new Paging(warn));
  const endpoint = new Endpoint(context);
  try {
    while (!signal.aborted) {
      let waitMs = config["request.interval.ms"];
      for (const [index, entityName] of names.entries()) {
        const answer = await ask(endpoint, config, { entityName, offset: places[index].offset });
        const page = pageOf(answer, places[index], config);
        const { items, next } = page;
        const isMoved = next.offset !== places[index].offset;
        if (items.length > 0 || isMoved) warners[index]("pages", unreadPages(answer, next, config));
        if (isPaged && pagings[index].follow(places[index], page) === "onward" && isMoved)
          waitMs = Math.min(waitMs, items.length > 0 ? 0 : emptyPageWaitMs);
        places[index] = next;
        const topic = filled(config["topic.name.pattern"], { entityName });
        const position = { partition: { entityName }, offset: { ...next, by } };
        const [last, atMs] = [committed[index], context.world.monotonic()];
        const isDue = next.offset !== last.offset && atMs >= last.atMs + emptyCommitMs;
        if (items.length === 0 && !isDue) continue;
        committed[index] = { offset: next.offset, atMs };
        // The first request may mean "from now on", and an old token may expire.
        if (items.length === 0) yield { records: [], ...position };
        yield* inBatches(
          items.map((value) => ({ topic, value })),
          position,
        );
      }
      if (waitMs > 0) await pause(context, waitMs);
    }
  } finally {
    endpoint.close();
  }
}

async function ask(
  endpoint: Endpoint,
  config: Settings,
  values: Record<string, string>,
): Promise<unknown> {
  const escaped = (escape: (value: string) => string) =>
    Object.fromEntries(Object.entries(values).map(([name, value]) => [name, escape(value)]));
  const { "http.request.parameters": query, "http.request.body": body } = config;
  const template =
    query === null ? config.url : `${config.url}${config.url.includes("?") ? "&" : "?"}${query}`;
  const url = new URL(filled(template, escaped(encodeURIComponent)));
  const answer = await endpoint.send(url, {
    method: config["http.request.method"],
    headers: {
      accept: "application/json",
      ...(body !== null && { "content-type": "application/json" }),
    },
    body:
      body === null
        ? undefined
        : filled(
            body,
            escaped((value) => JSON.stringify(value).slice(1, -1)),
          ),
  });
  if (!isOk(answer)) throw new Error(`${toldBy(url, answer)}. See to url and auth.type`);
  try {
    return answer.text === "" ? null : parseJson(answer.text);
  } catch {
    throw new Error(
      `${url.host} answers with ${answer.headers["content-type"]}, which is not JSON. See to url`,
    );
  }
}

function pageOf(answer: unknown, { offset, seen }: Place, config: Settings): Page {
  const data = answer === null ? null : at(answer, config["http.response.data.json.pointer"]);
  if (data === undefined)
    throw new Error("The answer has nothing at http.response.data.json.pointer");
  const all = data === null ? [] : [data].flat();
  const mode = config["http.offset.mode"];
  if (mode === "SIMPLE_INCREMENTING")
    return { items: all, next: { offset: String(+offset + all.length), seen: 0 } };
  const tokenIn = (json: unknown): string => {
    const token = at(json, config[pointerOfMode[mode]]) ?? "";
    return typeof token === "string" ? token : anyJson(token);
  };
  if (mode === "CURSOR_PAGINATION") {
    const token = (at(answer, config[pointerOfMode[mode]]) !== false && tokenIn(answer)) || offset;
    return {
      items: all.slice(seen),
      next: { offset: token, seen: token === offset ? Math.max(seen, all.length) : 0 },
    };
  }
  const tokens = all.map(tokenIn);
  if (tokens.includes("")) throw new Error("A record has nothing at http.offset.json.pointer");
  // Many APIs give the records at the offset again.
  const repeated = new Set(
    tokens.flatMap((token, index) => (token === offset ? [index] : [])).slice(0, seen),
  );
  const last = tokens.at(-1) ?? offset;
  const atLast = tokens.filter((token) => token === last).length;
  return {
    items: all.filter((_, index) => !repeated.has(index)),
    tokens,
    next: { offset: last, seen: last === offset ? Math.max(seen, atLast) : atLast },
  };
}

/** A warning, if the settings do not lead to each page. */
function unreadPages(answer: unknown, next: Place, config: Settings): string | null {
  const [mode, request] = [config["http.offset.mode"], requestOf(config)];
  if (mode === "SIMPLE_INCREMENTING")
    return /\bpage(_?(number|num|no))?["=: ]+\$\{offset/i.test(request) &&
      Array.isArray(at(answer, config["http.response.data.json.pointer"]))
      ? `\${offset} counts records in ${mode}: as a page's number, it passes over pages`
      : null;
  if (!request.includes("${offset}"))
    return `The request has no \${offset}, so ${mode} never asks for another page`;
  const isFirst = mode === "CURSOR_PAGINATION" && next.offset === config["http.initial.offset"];
  return isFirst && at(answer, config[pointerOfMode[mode]]) === undefined
    ? "The first page has nothing at http.next.page.json.pointer. If there are more, they are not read"
    : null;
}

const requestOf = (config: Settings): string =>
  [config.url, config["http.request.parameters"], config["http.request.body"]].join();

/** RFC 6901; undefined: it is not there. */
function at(json: unknown, path: string | null): unknown {
  const steps = (path ?? "")
    .split("/")
    .slice(1)
    .map((step) => step.replaceAll("~1", "/").replaceAll("~0", "~"));
  return steps.reduce(
    (parent, step) =>
      typeof parent === "object" && parent !== null && Object.hasOwn(parent, step)
        ? Reflect.get(parent, step)
        : undefined,
    json,
  );
}
