// Backups outlive the version that took them. written-by-0.2.json has the files of a real one, its objects in base64: never
// make it anew.

import { expect, setDefaultTimeout, test } from "bun:test";
import { pack, unpack } from "msgpackr";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { reachCluster } from "../../src/backup/cluster-client.ts";
import { streamLimits } from "../../src/durable-streams/limits.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { newFolder, patience, startSite, type Folder, type Site } from "./site.ts";
import files from "./written-by-0.2.json" with { type: "json" };

setDefaultTimeout(60_000);

async function unpackInto({ path }: Folder): Promise<void> {
  for (const [name, text] of Object.entries(files))
    await Bun.write(join(path, name), Buffer.from(text, name.endsWith(".log") ? "base64" : "utf8"));
}

async function ran(site: Site, line: string): Promise<string> {
  const { code, out, err } = await site.run(line);
  expect(code, out + err).toBe(0);
  return out + err;
}

test("a backup of version 0.2 is verified and restored", async () => {
  using folder = newFolder();
  await unpackInto(folder);
  await using site = await startSite();
  expect(await ran(site, `backup verify ${folder.path}`)).toContain("nothing is damaged");
  await ran(site, `restore ${folder.path} --keep-id`);
  expect(await site.read("orders")).toEqual(["0 a=1", "1 b=2"]);
  expect(await ran(site, "groups describe billing")).toContain("orders");
  const stream = await site.send(site.admin, "GET /compat/durable-streams/v1/stream/chat");
  expect(await stream.json()).toEqual(["hello"]);
  const line = "GET /compat/s2/v1/streams/chat/records?seq_num=0";
  const s2 = await site.send(site.admin, line, undefined, { "s2-basin": "my-basin" });
  expect(await s2.json()).toMatchObject({ records: [{ body: "hi" }] });
});

test("a backup of version 0.2 is not said to have had no connectors", async () => {
  using folder = newFolder();
  await unpackInto(folder);
  const { code, out, err } = await runLine(`backup definitions ${folder.path}`);
  expect([code, out]).toEqual([1, ""]);
  expect(err).toContain("Backup 1 has no definitions: version 0.2 kept none");
});

test("a node of version 0.2, which tells no definitions, is backed up", async () => {
  using folder = newFolder();
  await using site = await startSite();
  await site.create("orders");
  await site.write("orders", ["a=1"]);
  const node = connect(site.url, { token: site.admin });
  const fetch: typeof node.fetch = async (path, request) => {
    const answer = unpack(await (await node.fetch(path, request)).bytes()) as object;
    return new Response(new Uint8Array(pack({ ...answer, definitions: undefined })));
  };
  await site.backUp(folder, {}, await reachCluster({ fetch }, patience));
  expect(await ran(site, `backup verify ${folder.path}`)).toContain("nothing is damaged");
});

test("a stream with a deeper path than a new one may have is restored, read and deleted", async () => {
  using folder = newFolder();
  await using site = await startSite();
  const { pathSegmentsMax } = streamLimits;
  const url = `/compat/durable-streams/v1/stream/${"a/".repeat(pathSegmentsMax)}a`;
  expect((await site.send(site.admin, `PUT ${url}`, ["hello"])).status).toBe(400);
  {
    // Version 0.2 had no such limit.
    using older = new DisposableStack();
    older.defer(() => void Object.assign(streamLimits, { pathSegmentsMax }));
    Object.assign(streamLimits, { pathSegmentsMax: Infinity });
    expect((await site.send(site.admin, `PUT ${url}`, ["hello"])).status).toBe(201);
  }
  await ran(site, `backup ${folder.path}`);
  await using other = await startSite();
  await ran(other, `restore ${folder.path}`);
  expect(await (await other.send(other.admin, `GET ${url}`)).json()).toEqual(["hello"]);
  expect((await other.send(other.admin, `DELETE ${url}`)).status).toBe(204);
});
