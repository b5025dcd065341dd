// Random Avro schemas. A schema is made from a list of draws, so one that differs in a few draws is a near relative.

import { primitives } from "../../src/registry/avro/schema.ts";

/** As JSON. It may break a rule of Avro. */
export function randomAvro(draws: readonly number[]): unknown {
  const defined: string[] = [];
  const type = (place: number, depth: number): unknown => {
    const pick = <T>(slot: number, choices: readonly T[]): T =>
      choices[draws[(place * 7 + slot) % draws.length] % choices.length];
    const child = (i: number): unknown => type(place * 3 + i + 1, depth + 1);
    const named = () => {
      const name = `${pick(1, ["a", "a", "b.c"])}.${pick(2, ["N", "N", "M"])}${place}`;
      defined.push(name);
      return {
        aliases: pick(3, [undefined, [`a.N${place}`]]),
        name,
        doc: pick(3, ["é", undefined, undefined]),
      };
    };
    const some = pick(4, [[0], [0, 1], [1, 0], [0, 1, 2], [1, 2]]);
    const field = (i: number) => ({
      type: child(i),
      name: `f${i}`,
      ...pick(5, [{}, {}, { default: null }, { extra: 1, aliases: [`g${i}`] }, { name: `g${i}` }]),
    });
    const record = () => ({ type: "record", ...named(), fields: some.map(field) });
    const leaves: (() => unknown)[] = [
      () => pick(1, primitives),
      () => ({
        type: pick(1, ["int", "long", "float", "double"]),
        unit: pick(2, [undefined, "ms"]),
      }),
      () => ({ type: "fixed", ...named(), size: pick(5, [2, 4]) }),
      () => ({
        type: "enum",
        ...named(),
        symbols: some.map((i) => `S${i}`),
        default: pick(5, [undefined, `S${some[0]}`]),
      }),
      () => pick(1, ["null", ...defined]),
    ];
    const inner = [
      record,
      record,
      () => some.map(child),
      () => ["null", child(0)],
      () => ({ type: "array", items: child(0) }),
      () => ({ type: "map", values: child(0) }),
    ];
    return pick(0, depth === 0 ? inner : depth < 3 ? [...leaves, ...inner] : leaves)();
  };
  return type(0, 0);
}
