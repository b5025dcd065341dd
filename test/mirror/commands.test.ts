import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pack, unpack } from "msgpackr";
import { encodeState } from "../../src/cluster/cluster-snapshot.ts";
import { mirrorTable } from "../../src/mirror/tables.ts";
import { newAuthority } from "../../src/tls/x509.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { startSecureNode, type SecureNode } from "../security/secure-node.ts";

const scratch = mkdtempSync(join(tmpdir(), "rivulet-mirror-"));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

let printed = "";

async function run(node: SecureNode, line: string, input = ""): Promise<string> {
  const { out, err } = await runLine(line, {
    input,
    onPause: () => Bun.sleep(50),
    env: { RIVULET_URL: node.url, RIVULET_TOKEN: node.admin },
  });
  printed += out + err;
  return out + err;
}

async function until(node: SecureNode, line: string, wanted: RegExp): Promise<void> {
  while (!wanted.test(await run(node, line))) await Bun.sleep(50);
}

async function register(node: SecureNode, type: string): Promise<unknown> {
  const line = `POST /compat/registry/subjects/${type}/versions`;
  return await (await node.send(null, line, { schema: JSON.stringify(type) })).json();
}

async function mirrorKey(node: SecureNode) {
  const [key, file] = [await node.keyOf("mirror"), join(scratch, `${node.node.port}`)];
  await node.allow("mirror", "read", "topic", "orders");
  writeFileSync(file, key);
  return { key, file };
}

test("a topic is mirrored, switched and promoted back, and no key is shown", async () => {
  await using a = await startSecureNode();
  await using b = await startSecureNode();
  const [ofA, ofB] = [await mirrorKey(a), await mirrorKey(b)];
  for (const topic of ["orders", "orders.secret"]) await run(a, `produce ${topic}`, "one\n");
  const create = "mirror create dr --topics orders.* --from";
  expect(await run(b, `${create} ${a.url}`)).toMatch(
    /--from-token-file, --from-ca.*authentication_failed/,
  );
  const listing = (topics: string) => run(b, `mirror create dr --topics ${topics} --from ${a.url}`);
  expect(await listing("a.*,b")).toContain("Part several by |");
  expect(await listing("a{1,2}[^,]")).toContain("authentication_failed");
  expect(await run(b, `${create} http://far:1 --from-token-file ${ofA.file}`)).toContain(
    "https only",
  );
  expect(await run(b, `${create} ${b.url} --from-token-file ${ofB.file}`)).toContain(
    "is this cluster",
  );
  expect(await run(b, `${create} ${a.url} --from-token-file ${ofA.file}`)).toContain("Mirroring");
  await until(b, "mirror status dr", /orders +mirroring +0 +0/);
  expect(await run(b, "topics list")).not.toContain("secret");
  const refused = await b.send(b.admin, "POST /v1/topics/orders/records", {
    records: [{ value: "x" }],
  });
  expect(await refused.json()).toMatchObject({
    status: 409,
    code: "topic_is_mirrored",
    owner: a.url,
  });

  expect(await run(b, "mirror switch dr")).toContain("cluster_authorization_failed");
  await a.allow("mirror", "alter", "cluster");
  expect(await run(b, "mirror switch dr")).toContain("--back-token-file");
  const rightless = join(scratch, "rightless");
  writeFileSync(rightless, await b.keyOf("nobody"));
  expect(await run(b, `mirror switch dr --back-token-file ${rightless}`)).toContain(
    "may not read orders",
  );
  expect(await run(b, `mirror switch dr --back-token-file ${ofB.file}`)).toContain(
    "Took over 1 topic",
  );
  await run(b, "produce orders", "two\n");
  await until(a, "consume orders --until-end", /one[^]*two/);
  for (const node of [a, b])
    for (const line of [
      "mirror list --json",
      "mirror status dr --json",
      "consume __audit_log --until-end",
    ])
      await run(node, line);

  await b.stop();
  expect(await run(a, "mirror promote dr")).toContain("add --accept-loss");
  expect(await run(a, "mirror promote dr --accept-loss")).toContain("Took over 1 topic");
  expect(await run(a, "mirror delete dr")).toContain("Deleted");
  for (const { key } of [ofA, ofB]) expect(printed).not.toContain(key.slice(-20));
}, 60_000);

test("a private key in the authority's file is neither sent nor taken", async () => {
  await using a = await startSecureNode({ auth: { mode: "off" } });
  await using b = await startSecureNode({ auth: { mode: "off" } });
  const { cert, key } = await newAuthority(Date.now());
  const [file, ca] = [join(scratch, "authority.pem"), `${cert}\n${key}`];
  const create = `mirror create dr --topics orders --from ${a.url} --from-ca ${file}`;
  writeFileSync(file, key);
  expect(await run(b, create)).toContain("holds no certificate");
  const refused = await b.send(null, "POST /v1/mirrors", {
    name: "dr",
    from: { urls: [a.url], ca },
    pattern: "orders",
  });
  expect(await refused.text()).toContain("holds a private key");
  writeFileSync(file, ca);
  expect(await run(b, create)).toContain("Mirroring");
}, 60_000);

test("schemas keep their ids, and only the owner of _schemas registers", async () => {
  await using a = await startSecureNode({ auth: { mode: "off" } });
  await using b = await startSecureNode({ auth: { mode: "off" } });
  expect(await register(a, "int")).toMatchObject({ id: 1 });
  await run(b, `mirror create dr --topics _schemas --from ${a.url}`);
  await until(b, "mirror status dr", /_schemas +mirroring +0 +0/);
  expect(await register(b, "int")).toMatchObject({ id: 1 });
  expect(JSON.stringify(await register(b, "long"))).toContain("it is a mirror here");
  await run(b, "mirror switch dr");
  expect(await register(b, "long")).toMatchObject({ id: 2 });
  expect(JSON.stringify(await register(a, "float"))).toContain("it is a mirror here");
}, 60_000);

test("a reader can neither take a topic nor fetch another", async () => {
  await using node = await startSecureNode();
  const { key } = await mirrorKey(node);
  await run(node, "produce secret", "one\n");
  const ask = (verb: string, question: object) =>
    fetch(`${node.url}/v1/mirroring/reads`, {
      method: "POST",
      headers: { authorization: `Bearer ${key}`, "content-type": "application/vnd.msgpack" },
      body: new Uint8Array(pack({ version: 1, verb, question })),
    });
  const { broker } = node.node;
  const topic = { topic: "secret", originId: broker.topics.named("secret")!.topicId };
  expect(
    (await ask("release", { ...topic, epoch: 1, to: { clusterId: "x", url: "x" }, mirror: "m" }))
      .status,
  ).toBe(400);
  const position = {
    ...topic,
    partition: 0,
    offset: 0,
    epoch: 0,
    clusterId: broker.status().clusterId,
    regions: [],
  };
  const read = await ask("fetch", { positions: [position], waitMs: 0 });
  expect(unpack(await read.bytes())).toMatchObject({
    pages: [{ problem: "User:mirror may not read it", batches: [] }],
  });
}, 30_000);

test("a switch leaves out what the source has deleted or made anew, and says so", async () => {
  await using a = await startSecureNode({ auth: { mode: "off" } });
  await using b = await startSecureNode({ auth: { mode: "off" } });
  for (const topic of ["t1", "t2", "t3"]) await run(a, `topics create ${topic}`);
  await run(b, `mirror create dr --topics t. --from ${a.url}`);
  await until(b, "mirror status dr", /(t\d +mirroring +0 +0\s+){3}/);
  for (const topic of ["t2", "t3"]) await run(a, `topics delete ${topic}`);
  await run(a, "topics create t3");
  expect(await run(b, "mirror switch dr")).toMatch(
    /Took over 1 topic.*\n.*read-only here: t[23], t[23]/,
  );
  expect(await run(b, "mirror promote dr")).toMatch(/t2 +mirroring/);
  expect(await run(b, "mirror promote dr --accept-loss")).toContain("Took over 2 topics");
}, 60_000);

test("a switch exits with 1 if a topic of the source has no copy here", async () => {
  await using a = await startSecureNode({ auth: { mode: "off" } });
  await using b = await startSecureNode({ auth: { mode: "off" } });
  for (const node of [a, b]) await run(node, "topics create t");
  await run(b, `mirror create dr --topics t --from ${a.url}`);
  await until(b, "mirror status dr", /Another topic of that name/);
  const { code, out, err } = await runLine(`mirror switch dr --url ${b.url}`);
  expect(code).toBe(1);
  expect(out + err).toContain("Not taken over, and not copied: t");
}, 60_000);

test("a key is stored sealed where the node has a seal.key, and a sealed one is not taken", async () => {
  const secrets = mkdtempSync(join(scratch, "secrets-"));
  writeFileSync(join(secrets, "seal.key"), "k".repeat(32));
  await using a = await startSecureNode();
  await using b = await startSecureNode({ jobs: { secrets } });
  const { key, file } = await mirrorKey(a);
  await run(a, "produce orders", "one\n");
  const create = `--topics orders --from ${a.url} --from-token-file ${file}`;
  await run(b, `mirror create dr ${create}`);
  await until(b, "consume orders --until-end", /^one/);
  const stored = Buffer.from(encodeState(b.node.broker.controller.state));
  expect(stored.includes(key.slice(-20))).toBe(false);
  writeFileSync(file, b.node.security.rows(mirrorTable).get("dr")!.from.token!);
  expect(await run(b, `mirror create thief ${create}`)).toContain("not sealed");
  // A promotion that cannot store its key takes nothing over.
  writeFileSync(file, b.admin);
  writeFileSync(join(secrets, "seal.key"), "short");
  const promote = `mirror promote dr --accept-loss --back-token-file ${file}`;
  expect(await run(b, promote)).toContain("Cannot seal");
  const { owner } = b.node.broker.controller.state.topic("orders")!;
  expect(owner).toMatchObject({ epoch: 0, wanted: null });
}, 60_000);
