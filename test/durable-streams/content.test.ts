import { expect, test } from "bun:test";
import { eventRender, valuesOf } from "../../edge/server/compat/durable-streams/content.ts";
import type { RouteContext } from "../../edge/server/route-context.ts";
import { Turns } from "../../edge/server/turns.ts";
import { decodeUtf8Lenient, encodeUtf8 } from "../../src/bytes/unicode.ts";
import { systemWorld } from "../../src/world.ts";

test.each([
  { count: 100, isLong: false },
  { count: 30_000, isLong: true },
])(
  "many messages are read in steps and with a turn, few without: %o",
  async ({ count, isLong }) => {
    let steps = 0;
    const step = async () => void (steps += 1);
    let counted = 0;
    const place = { add: (bytes: number) => (counted += bytes) };
    const context = { turn: null, heavy: null, place, request: { address: "a" } };
    const services = { world: systemWorld, turns: new Turns(1_000), steps: { next: step } };
    const http = { context, step, services };
    const texts = Array.from({ length: count }, (_, at) => (at % 2 === 0 ? `${at}` : `"é😀${at}"`));
    const body = encodeUtf8(`[ ${texts.join(" , ")} ]`);
    const values = await valuesOf(http as unknown as RouteContext, body, "application/json");
    expect(values.map(decodeUtf8Lenient)).toEqual(texts);
    expect([steps > count / 10_000, context.turn !== null]).toEqual([isLong, isLong]);
    expect(counted).toBe(isLong ? 0 : 25_600);
  },
);

test("an event is the same wherever its text is cut into pieces", () => {
  for (let before = 8_186; before < 8_194; before += 1) {
    const text = ` ${"x".repeat(before)}\r\n 😀\r\r\n\n  y`;
    const pieces = [...eventRender("text/plain")([encodeUtf8(text)])];
    expect(pieces.map(decodeUtf8Lenient).join("")).toBe(
      `event: data\ndata:  ${"x".repeat(before)}\ndata:  😀\ndata:\ndata:\ndata:   y\n\n`,
    );
  }
});

test("a CRLF that two events share is one line end", () => {
  const render = eventRender("text/plain");
  const events = ["a\r", "\n b\r", "\n", "\nc"].map((text) =>
    Buffer.concat([...render([encodeUtf8(text)])]).toString(),
  );
  const data = ["a\ndata:", "  b\ndata:", "", "\ndata:c"];
  expect(events).toEqual(data.map((lines) => `event: data\ndata:${lines}\n\n`));
});
