// --tier and the S3 client against scripted answers. A real server is real-store.ts's part.

import { expect, spyOn, test } from "bun:test";
import { parseBucket, parseTier } from "../../src/tier/tier-option.ts";

const env = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
const { signal } = new AbortController();

function scripted(answer: (request: Request) => Response) {
  const server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: answer });
  const { stores } = parseTier(
    [`eu=s3://bucket/a/b/?endpoint=${server.url.href}&region=auto`],
    env,
  );
  return { store: stores.get("eu")!, [Symbol.asyncDispose]: () => server.stop(true) };
}

test.each([
  [["s3://id:secret@bucket"], "s3://BUCKET"],
  [["s3://bucket/../other"], "s3://BUCKET"],
  [["s3://a", "s3://b"], "two buckets"],
  [["s3://a?endpont=x"], "endpont is none"],
  [["s3://a?endpoint=minio:9000"], "endpoint must"],
  [["s3://a?style=dns"], "style must"],
  [["s3://a?style=virtual&endpoint=http://127.0.0.1:9"], "not an address"],
  [["s3://a?credentials=EU"], "EU_ACCESS_KEY_ID"],
  [["s3://a?credentials=id:secret"], "--tier: credentials must"],
])("--tier %j is refused", (values, why) => {
  expect(() => parseTier(values, env)).toThrow(why);
});

test("regions that name the same bucket get one store", () => {
  const { stores } = parseTier(["s3://a", "eu=s3://a", "us=s3://a?endpoint=http://us"], env);
  expect(stores.get("eu")).toBe(stores.get(""));
  expect(stores.get("us")).not.toBe(stores.get("")!);
});

test.each([
  ["s3://a/b", "s3://a/b/"],
  ["s3://a?endpoint=http://s3&region=auto", "s3://a?region=auto&endpoint=http://S3:80/"],
  ["s3://a", "s3://a?credentials=AWS&style=path"],
])("%s and %s are one store, or the node would take itself for a copy", (eu, us) => {
  const { stores } = parseTier([`eu=${eu}`, `us=${us}`], env);
  expect(stores.get("eu")).toBe(stores.get("us"));
});

test("a read is signed, and asks for a range below the prefix", async () => {
  await using s3 = scripted(
    ({ url, headers }) =>
      new Response(`${url} ${headers.get("range")} ${headers.get("authorization")}`),
  );
  const echo = await s3.store.get("key", { position: 5, bytes: 1_000 }, signal);
  expect(Buffer.from(echo).toString()).toMatch(
    /\/bucket\/a\/b\/key bytes=5-1004 AWS4.* Credential=id\/\d+\/auto\/s3/,
  );
});

test("a listing goes on behind its last key", async () => {
  await using s3 = scripted(({ url }) => {
    const after = new URL(url).searchParams.get("start-after");
    return new Response(
      `<ListBucketResult><IsTruncated>${after === null}</IsTruncated><Key>${after ?? "a/b/"}x</Key></ListBucketResult>`,
    );
  });
  const { cursor } = await s3.store.list("", null, signal);
  expect(await s3.store.list("", cursor, signal)).toEqual({ keys: ["xx"], cursor: null });
});

test.each([
  [200, "<html>Log in</html>", "no list of keys"],
  [200, "x".repeat(5_000_000), "more than"],
  [403, "<Error><Code>AccessDenied</Code></Error>", "403 AccessDenied"],
  [307, "", "307"],
])("a wrong answer with status %d is an error", async (status, body, why) => {
  await using s3 = scripted(() => new Response(body, { status, headers: { location: "/" } }));
  expect(await s3.store.list("", null, signal).catch(String)).toContain(why);
});

test("a bucket in another region says which", async () => {
  const headers = { "x-amz-bucket-region": "eu-west-1" };
  await using s3 = scripted(() => new Response("", { status: 301, headers }));
  expect(await s3.store.list("", null, signal).catch(String)).toContain("region=eu-west-1");
});

test("a store that refuses If-None-Match is written without it, and asked once", async () => {
  const seen: (string | null)[] = [];
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ headers }) {
      seen.push(headers.get("if-none-match"));
      return new Response("", { status: headers.has("if-none-match") ? 501 : 200 });
    },
  });
  const store = parseBucket(`s3://bucket?endpoint=${server.url.origin}`, env, "it");
  for (const key of ["a", "b"])
    expect(await store.create(key, Buffer.from("x"), signal)).toBe(true);
  expect(seen).toEqual(["*", null, null]);
});

test.each([
  [
    "",
    { AWS_REGION: "", AWS_DEFAULT_REGION: "eu-west-1" },
    "https://s3.eu-west-1.amazonaws.com/b/p/k",
  ],
  [
    "",
    { AWS_ENDPOINT_URL: "", AWS_ACCESS_KEY_ID: "id\n" },
    "https://s3.us-east-1.amazonaws.com/b/p/k",
  ],
  ["?style=virtual&endpoint=https://oss.example", {}, "https://b.oss.example/p/k"],
])("s3://b/p%s with %j is at %s", async (query, more, url) => {
  using fetched = spyOn(globalThis, "fetch").mockResolvedValue(new Response(""));
  await parseBucket(`s3://b/p${query}`, { ...env, ...more }, "it").delete("k", signal);
  expect(fetched.mock.calls[0][0]).toEqual(new URL(url));
});

test("a page without keys, as delete markers make it, does not end a listing", async () => {
  await using s3 = scripted(({ url }) => {
    const page =
      new URL(url).searchParams.get("continuation-token") === "a&b="
        ? "<Key>a/b/x</Key>"
        : "<IsTruncated>true</IsTruncated><NextContinuationToken>a&amp;b=</NextContinuationToken>";
    return new Response(`<ListBucketResult>${page}</ListBucketResult>`);
  });
  expect(await s3.store.list("", null, signal)).toEqual({ keys: ["x"], cursor: null });
});

test.each(["<Key>a/b/x</Key>", ""])("a listing that stays at %j is an error", async (keys) => {
  const xml = `<ListBucketResult><IsTruncated>true</IsTruncated>${keys}</ListBucketResult>`;
  await using s3 = scripted(() => new Response(xml));
  expect(await s3.store.list("", "a/b/x", signal).catch(String)).toContain("does not go on");
});
