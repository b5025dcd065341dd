// The client behind a proxy that redirects or stalls, with the platform's own fetch.

import { expect, test } from "bun:test";
import { connect } from "../../../edge/client/client.ts";

const serve = (fetch: (request: Request) => Response) =>
  Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });

/** At the new address it answers with the method that arrived. */
const redirecting = (status: number) =>
  serve(({ url, method }) =>
    url.endsWith("/new")
      ? Response.json({ name: method })
      : new Response(null, { status, headers: { location: "/new" } }),
  );

test.each([301, 302, 303])("a %d fails a change, and is followed by a read", async (status) => {
  using proxy = redirecting(status);
  const { admin } = connect(proxy.url.origin);
  expect(await admin.createTopic("t").catch((error: unknown) => error)).toMatchObject({
    code: "bad_answer",
    status,
    message: expect.stringContaining("/new"),
  });
  expect((await admin.describeTopic("t")).name).toBe("GET");
});

test.each([307, 308])("a %d is followed by a change", async (status) => {
  using proxy = redirecting(status);
  expect((await connect(proxy.url.origin).admin.createTopic("t")).name).toBe("POST");
});

test("readValue() gives up a body that stalls", async () => {
  using proxy = serve(
    () => new Response(new ReadableStream({ start: (body) => body.enqueue(new Uint8Array(1)) })),
  );
  const client = connect(proxy.url.origin, { attemptMsMax: 200, retryMsMax: 0 });
  const value = client.readValue("t", { partition: 0, offset: 0 });
  expect(await value.catch((error: unknown) => error)).toMatchObject({ code: "attempt_timed_out" });
});

test("JSON that a proxy passes on in part is asked for again; a page is not", async () => {
  const answers = [
    new Response('{"na', { headers: { "content-type": "application/json" } }),
    Response.json({ name: "t" }),
    new Response("<html>"),
  ];
  using proxy = serve(() => answers.shift()!);
  const { admin } = connect(proxy.url.origin);
  expect((await admin.describeTopic("t")).name).toBe("t");
  expect(await admin.describeTopic("t").catch((error: unknown) => error)).toMatchObject({
    code: "bad_answer",
  });
});
