// What a reader of topics can make a source do with a short question.

import { expect, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import { describe, fetchPages } from "../../src/mirror/source.ts";
import { partsOf, twoSites } from "./two-sites.ts";

test("a slow pattern gives way to others, and ends when its caller has left", async () => {
  const { world, a } = await twoSites();
  const left = new AbortController();
  let ms = 0;
  const slow = { monotonic: () => (ms += 10), defer: (go: () => void) => (left.abort(), go()) };
  const asked = { ...partsOf(a), world: slow as never, caller: anonymous };
  const ask = (more = {}) =>
    world.until(
      describe({ ...asked, ...more }, { topics: ".*" }).catch((thrown: unknown) => thrown),
    );
  expect(await ask({ signal: left.signal })).toMatchObject({ code: "request_timed_out" });
  expect(await ask()).toMatchObject({ topics: [{ name: "t" }] });
}, 120_000);

test("a fetch names each partition once", async () => {
  const { a } = await twoSites();
  const history = { originId: "", epoch: 0, clusterId: "", regions: [], sample: null };
  const positions = [1, 2].map((offset) => ({ topic: "t", partition: 0, offset, ...history }));
  using held = new DisposableStack();
  const fetched = fetchPages({ ...partsOf(a), caller: anonymous }, { positions, waitMs: 0 }, held);
  expect(await fetched.catch((thrown: unknown) => thrown)).toMatchObject({
    code: "invalid_request",
  });
}, 120_000);
