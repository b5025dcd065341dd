import { expect, test } from "bun:test";
import { converterOf } from "../../src/connect/converters/converter.ts";
import { jsonWithFloats } from "../../src/connect/converters/whole-floats.ts";
import { schemaOfRows } from "../../src/connect/infer.ts";
import { chainOf } from "../../src/connect/transforms/chain.ts";

const converter = await converterOf("value", {});

test.each([
  '{"a":10.0,"b":10,"c":{"a":1,"b":[-1.0,2,2.5]}}',
  '{"7":0.0,"__proto__":1.0,"text":"1.0,","x.0,":1,"long":9007199254740993}',
])("%s keeps its floats", async (text) => {
  expect(jsonWithFloats((await converter.decode("t", text)).value)).toBe(text);
});

test("a change event's floats outlast unwrapping, but not a cast", async () => {
  const event = '{"op":"c","source":{},"after":{"a":10.0,"b":1.5E7,"c":1,"d":1.0}}';
  const { value } = chainOf({
    transforms: "u,c",
    "transforms.u.type": "ExtractNewRecordState",
    "transforms.c.type": "Cast$Value",
    "transforms.c.spec": "d:int32",
  }).apply({ topic: "t", ...(await converter.decode("t", event)) })!;
  const types = schemaOfRows([value]).fields!.map(({ schema }) => schema.type);
  expect(types).toEqual(["float64", "float64", "int64", "int64"]);
});
