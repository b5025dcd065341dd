// The shares of what requests hold until their handlers have ended.

import { expect, test } from "bun:test";
import { limits } from "../../src/limits.ts";
import { Place, requestBytes, UnderWay } from "../../src/sockets/under-way.ts";

const max = limits.underWayBytesMax;

/** Requests of this size until one is turned away. */
function fill(underWay: UnderWay, [address, target]: [string, string], bytes = requestBytes) {
  const places: Place[] = [];
  for (;;) {
    const place = new Place(underWay, address, target);
    if (!place.take(bytes)) return places;
    places.push(place);
  }
}

test("one address has a third at one target, room at its others, and all of it again afterwards", () => {
  const underWay = new UnderWay(max);
  const stuck = fill(underWay, ["a", "stuck"]);
  const others = fill(underWay, ["a", "other"]);
  expect(stuck.length).toBe(Math.ceil(max / 3 / requestBytes));
  expect(stuck.length).toBeGreaterThan(limits.waitersMax);
  expect(others.length).toBeGreaterThan(1_000);
  for (const place of [...stuck, ...others, ...stuck]) place.end();
  expect(fill(underWay, ["a", "stuck"])).toHaveLength(stuck.length);
});

test("two hundred stuck targets leave their address room at another one, and others half of all", () => {
  const underWay = new UnderWay(max);
  let taken = 0;
  for (let at = 0; at < 200; at += 1) taken += fill(underWay, ["proxy", `${at}`]).length;
  expect(underWay.hasRoom({ address: "proxy", target: "healthy" }, 1_000_000)).toBe(true);
  expect(fill(underWay, ["proxy", "healthy"]).length).toBeGreaterThanOrEqual(4);
  for (let at = 200; at < 5_000; at += 1) taken += fill(underWay, ["proxy", `${at}`]).length;
  expect(taken * requestBytes).toBeLessThanOrEqual(max / 2);
});

test("a thousand targets that get stuck together leave another one as much as each of them has", () => {
  const underWay = new UnderWay(max);
  for (let at = 0; at < 30_000; at += 1)
    new Place(underWay, "proxy", `${at % 1_000}`).take(requestBytes);
  expect(fill(underWay, ["proxy", "healthy"]).length).toBeGreaterThanOrEqual(15);
});

test("fifty crowds leave room for the largest body, and thousands for a handful of requests", () => {
  const underWay = new UnderWay(max);
  let taken = 0;
  const crowd = (at: number) => (taken += fill(underWay, [`${at}`, `${at}`], 65_536).length);
  for (let at = 0; at < 50; at += 1) crowd(at);
  const large = new Place(underWay, "honest", "0");
  expect(large.take(limits.requestBodyBytesMax)).toBe(true);
  large.end();
  for (let at = 50; at < 3_000; at += 1) crowd(at);
  expect(taken * 65_536).toBe(max);
  expect(fill(underWay, ["honest", "0"])).toHaveLength(8);
});

test("who stands aside counts again when its caller leaves, unless it has ended", () => {
  const underWay = new UnderWay(max);
  const hasRoom = () => underWay.hasRoom({ address: "a", target: "t" }, requestBytes);
  const [first, second] = [new AbortController(), new AbortController()];
  for (const place of fill(underWay, ["a", "t"])) {
    place.stepAside(first.signal);
    place.end();
  }
  first.abort();
  for (const place of fill(underWay, ["a", "t"])) place.stepAside(second.signal);
  expect(hasRoom()).toBe(true);
  second.abort();
  expect(hasRoom()).toBe(false);
});
