import { expect, spyOn, test } from "bun:test";
import * as fc from "fast-check";
import { TooMuch, valuesAtOnce, valuesInSteps } from "../../edge/server/json-values.ts";
import * as names from "../../src/bytes/numeric-names.ts";

const wanted = { valuesMax: 100_000 };

test("values are those of JSON.parse, and a text that is cut short is refused where that refuses it", () => {
  fc.assert(
    fc.property(fc.json({ maxDepth: 5 }), fc.nat(), (text, cut) => {
      for (const part of [text, text.slice(0, cut % text.length)]) {
        const [ours, theirs] = [() => valuesAtOnce(part, wanted), () => JSON.parse(part)].map(
          (parse) => {
            try {
              return JSON.stringify(parse());
            } catch {
              return "refused";
            }
          },
        );
        expect(ours).toBe(theirs);
      }
    }),
  );
});

test("a long text is read in steps, and one with too many values or levels is refused", async () => {
  let steps = 0;
  const step = async (): Promise<void> => void (steps += 1);
  const list = Array.from({ length: 30_000 }, (_, a) => ({ a }));
  expect(await valuesInSteps(JSON.stringify(list), wanted, step)).toEqual(list);
  expect(steps).toBeGreaterThan(5);
  for (const text of [JSON.stringify([list, list]), "[".repeat(9)])
    expect(() => valuesAtOnce(text, wanted)).toThrow(TooMuch);
});

test("an object of many members is made in steps too", async () => {
  const object = Object.fromEntries(Array.from({ length: 10_000 }, (_, i) => [`name${i}`, i]));
  using set = spyOn(names, "setMember");
  const step = async (): Promise<void> => void set.mockClear();
  expect(await valuesInSteps(JSON.stringify(object), wanted, step)).toEqual(object);
  expect(set.mock.calls.length).toBeWithin(1, 3_000);
});
