// What each step of the feature files does. In a pattern, $S is a quoted text and $N a number.

import assert from "node:assert/strict";
import { recordOf, type Ask, type Reply } from "../client.ts";
import type { Step } from "./gherkin.ts";

/** What one scenario remembers. */
export class Run {
  readonly ask: Ask;
  readonly stored = new Map<string, unknown>();
  last!: Reply;
  /** Of the current step. */
  doc = "";
  concurrent: Reply[] = [];
  reads: Reply[] = [];

  constructor(ask: Ask) {
    this.ask = ask;
  }

  /** Throws when the step fails, or is unknown. */
  async perform({ text, doc }: Step): Promise<void> {
    const fill = (one: string) =>
      one.replaceAll(/\{\{(\w+)\}\}/g, (all, name: string) =>
        this.stored.has(name) ? String(this.stored.get(name)) : all,
      );
    this.doc = fill(doc);
    const line = fill(text);
    const step = steps.find(({ pattern }) => pattern.test(line));
    assert(step !== undefined, "unknown step");
    await step.act(this, ...step.pattern.exec(line)!.slice(1));
  }

  async send(line: string, body?: unknown): Promise<void> {
    this.last = await this.ask(line, body);
  }

  async prepare(line: string, body: unknown): Promise<void> {
    await this.send(line, body);
    assert.equal(this.last.status, 200);
  }

  /** The doc string as a schema; `reference`: name, subject, version. */
  schema(schemaType?: string, ...[name, subject, version]: readonly string[]) {
    const references =
      name === undefined ? undefined : [{ name, subject, version: Number(version) }];
    return { schema: this.doc, schemaType, references };
  }

  get list(): unknown[] {
    assert(Array.isArray(this.last.json));
    return this.last.json;
  }

  field(name: string): unknown {
    assert(name in this.last.json, `no field ${name}`);
    return this.last.json[name];
  }
}

type Steps = Record<string, (run: Run, ...args: string[]) => unknown>;

const versions = (subject: string): string => `/subjects/${subject}/versions`;
const ifSaid = (word: string | undefined, name: string): string =>
  word === undefined ? "" : `?${name}=true`;
const reference = "(?: with reference $S from subject $S version $N)?";
const anId = "(?:schema ID $N|the stored schema ID)";
const byId = (r: Run, id?: string): string =>
  `GET /schemas/ids/${id ?? String(r.stored.get("schema_id"))}`;

const requests: Steps = {
  "the schema registry is running|no subjects exist": () => undefined,
  // The other project's own log: its runner does not look at it for other servers either.
  "the audit log should .*": () => undefined,
  "I (GET|DELETE|PATCH|POST|PUT) $S": (r, method, path) => r.send(`${method} ${path}`),
  "I (POST|PUT) $S with body:": (r, method, path) => r.send(`${method} ${path}`, r.doc),
  "the global compatibility level is $S": (r, compatibility) =>
    r.prepare("PUT /config", { compatibility }),
  "subject $S has compatibility level $S": (r, s, compatibility) =>
    r.prepare(`PUT /config/${s}`, { compatibility }),
  "I set the global (?:config|compatibility level) to $S": (r, compatibility) =>
    r.send("PUT /config", { compatibility }),
  "I set the config for subject $S to $S": (r, s, compatibility) =>
    r.send(`PUT /config/${s}`, { compatibility }),
  "the global mode is $S": (r, mode) => r.prepare("PUT /mode?force=true", { mode }),
  "subject $S has mode $S": (r, s, mode) => r.prepare(`PUT /mode/${s}?force=true`, { mode }),
  "I set the global mode to $S": (r, mode) => r.send("PUT /mode?force=true", { mode }),
  "I set the mode for subject $S to $S": (r, s, mode) =>
    r.send(`PUT /mode/${s}?force=true`, { mode }),
  "I (get|delete) the global (config|mode)": (r, verb, what) =>
    r.send(`${verb.toUpperCase()} /${what}`),
  "I (get|delete) the (config|mode) for subject $S": (r, verb, what, s) =>
    r.send(`${verb.toUpperCase()} /${what}/${s}`),
  [`subject $S has (?:$S )?schema${reference}:`]: (r, s, ...schema) =>
    r.prepare(`POST ${versions(s)}`, r.schema(...schema)),
  "I register an? (?:$S )?schema under subject $S:": (r, type, s) =>
    r.send(`POST ${versions(s)}`, r.schema(type)),
  "I register an? (?:$S )?schema under subject $S with references:": (r, schemaType, s) =>
    r.send(`POST ${versions(s)}`, { schemaType, ...JSON.parse(r.doc) }),
  "I import an? (?:$S )?schema with ID $N under subject $S(?: version $N)?:": (
    r,
    type,
    id,
    s,
    version,
  ) => r.send(`POST ${versions(s)}`, { ...r.schema(type), id, version }),
  [`I check compatibility of (?:$S )?schema${reference} against subject $S(?: version $N)?:`]: (
    r,
    ...args
  ) => r.send(`POST /compatibility${versions(args[4])}/${args[5] ?? "latest"}`, r.schema(...args)),
  "I check compatibility of (?:$S )?schema against all versions of subject $S:": (r, type, s) =>
    r.send(`POST /compatibility${versions(s)}`, r.schema(type)),
  "I lookup (?:an? )?(?:$S )?schema in subject $S( with deleted)?:": (r, type, s, deleted) =>
    r.send(`POST /subjects/${s}${ifSaid(deleted, "deleted")}`, r.schema(type)),
  "I get (?:schema by ID $N|the stored schema by ID)": (r, id) => r.send(byId(r, id)),
  "I get the raw schema by ID $N": (r, id) => r.send(`${byId(r, id)}/schema`),
  [`I get (?:the )?(subjects|versions) for ${anId}`]: (r, what, id) =>
    r.send(`${byId(r, id)}/${what}`),
  "I get (?:version $N|the latest version) of subject $S": (r, n, s) =>
    r.send(`GET ${versions(s)}/${n ?? "latest"}`),
  "I get the raw schema for subject $S version $N": (r, s, n) =>
    r.send(`GET ${versions(s)}/${n}/schema`),
  "I get the referenced by for subject $S version $N": (r, s, n) =>
    r.send(`GET ${versions(s)}/${n}/referencedby`),
  "I list versions of subject $S": (r, s) => r.send(`GET ${versions(s)}`),
  "I (?:list all|list|get the) (subjects|schemas|contexts)( with deleted)?": (r, what, deleted) =>
    r.send(`GET /${what}${ifSaid(deleted, "deleted")}`),
  "I (permanently )?delete (?:version $N of )?subject $S": async (r, permanent, n, s) => {
    const line = n === undefined ? `DELETE /subjects/${s}` : `DELETE ${versions(s)}/${n}`;
    await r.send(line + ifSaid(permanent, "permanent"));
  },
  "I get the schema types": (r) => r.send("GET /schemas/types"),
  "I get the cluster ID": (r) => r.send("GET /v1/metadata/id"),
  "I get the server version": (r) => r.send("GET /v1/metadata/version"),
  "I store the response field $S as $S": (r, name, as) => r.stored.set(as, r.field(name)),
};

const holds = (fact: boolean, not: string | undefined): void =>
  assert.equal(fact, not === undefined);

const checks: Steps = {
  "the response status should be $N": (r, n) => assert.equal(r.last.status, Number(n)),
  "the response should have error code $N": (r, n) =>
    assert.equal(r.field("error_code"), Number(n)),
  "the response (?:body )?should (not )?contain $S": (r, not, text) =>
    holds(r.last.text.includes(text), not),
  "the response should (not )?have field $S": (r, not, name) => holds(name in r.last.json, not),
  "the response should be valid JSON": (r) => assert.notEqual(r.last.json, undefined),
  "the response header $S should contain $S": (r, name, text) =>
    assert(r.last.headers.get(name)?.includes(text) === true),
  "the response field $S should be $S": (r, name, text) =>
    assert.equal(String(r.field(name)), text),
  "the response field $S should contain $S": (r, name, text) =>
    assert(String(r.field(name)).includes(text)),
  "the response field $S should be (true|false|-?\\d+)": (r, name, json) =>
    assert.equal(r.field(name), JSON.parse(json)),
  "the response field $S should be empty or absent": (r, name) =>
    assert.equal(r.last.json[name] ?? "", ""),
  "the response field $S should (not )?equal stored $S": (r, name, not, as) =>
    holds(r.field(name) === r.stored.get(as), not),
  "the stored $S should be greater than $N": (r, as, n) =>
    assert(Number(r.stored.get(as)) > Number(n)),
  "the response should be an array of length $N": (r, n) => assert.equal(r.list.length, Number(n)),
  "the response array should (not )?contain (?:$S|integer $N)": (r, not, text, n) =>
    holds(r.list.map(String).includes(text ?? n), not),
  "the response array should (not )?contain stored integer $S": (r, not, as) =>
    holds(r.list.includes(r.stored.get(as)), not),
  "the compatibility check should be (in)?compatible": (r, not) =>
    holds(r.field("is_compatible") === true, not),
  "subject $S should have exactly $N versions?": async (r, s, n) =>
    assert.equal((await r.ask(`GET ${versions(s)}`)).json.length, Number(n)),
  "GET /subjects should return an empty array": async (r) =>
    assert.equal((await r.ask("GET /subjects")).text, "[]"),
};

const atOnce = (n: string, one: (i: number) => Promise<Reply>) =>
  Promise.all(Array.from({ length: Number(n) }, (_, i) => one(i)));
const register = (r: Run, subject: string, i: number) =>
  r.ask(`POST ${versions(subject)}`, { schema: recordOf(`f${i}`) });
const idsOf = (r: Run): number => new Set(r.concurrent.map(({ json }) => json.id)).size;

const concurrency: Steps = {
  "$N (?:subjects each with one Avro schema|goroutines each register a unique Avro schema to separate subjects)":
    async (r, n) => (r.concurrent = await atOnce(n, (i) => register(r, `own-${i}`, i))),
  "$N goroutines each soft-delete their own subject": async (r, n) =>
    (r.concurrent = await atOnce(n, (i) => r.ask(`DELETE /subjects/own-${i}`))),
  "$N goroutines register the same Avro schema to subject $S": async (r, n, s) =>
    (r.concurrent = await atOnce(n, () => register(r, s, 0))),
  "$N goroutines attempt to register schemas to subject $S": async (r, n, s) =>
    (r.concurrent = await atOnce(n, (i) => register(r, s, i))),
  "$N writer goroutines add versions and $N reader goroutines read latest from subject $S": async (
    r,
    writers,
    readers,
    s,
  ) => {
    const writing = atOnce(writers, (i) => register(r, s, i));
    r.reads = await atOnce(readers, () => r.ask(`GET ${versions(s)}/latest`));
    r.concurrent = [...(await writing), ...r.reads];
  },
  "all concurrent results should (?:succeed|have status $N)": (r, n = "200") =>
    assert(r.concurrent.every(({ status }) => status === Number(n))),
  "no concurrent results should have a $N status": (r, n) =>
    assert(r.concurrent.every(({ status }) => status !== Number(n))),
  "all returned schema IDs should be unique": (r) => assert.equal(idsOf(r), r.concurrent.length),
  "all returned schema IDs should be identical": (r) => assert.equal(idsOf(r), 1),
  "all reader responses should contain a valid schema": (r) =>
    assert(r.reads.every(({ json }) => typeof json.schema === "string")),
};

const steps = Object.entries({ ...requests, ...checks, ...concurrency }).map(([text, act]) => ({
  pattern: new RegExp(
    `^(?:${text.replaceAll("$S", String.raw`"((?:[^"\\]|\\.)*)"`).replaceAll("$N", String.raw`(-?\d+)`)})$`,
  ),
  act,
}));
