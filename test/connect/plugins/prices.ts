// A source of one record, with numbers that are easily shown wrongly.

import { decimalSchema, defineSource } from "../../../src/connect/index.ts";

export default defineSource({
  name: "prices",
  config: {},
  async *read() {
    const fields = [
      { name: "short", schema: decimalSchema(2) },
      { name: "long", schema: decimalSchema(20) },
      { name: "float", schema: { type: "float64" } },
    ] as const;
    const value = { short: "12.50", long: "0.12345678901234567891", float: 1e21 };
    const valueSchema = { type: "struct", fields } as const;
    yield { records: [{ topic: "prices", value, valueSchema }], offset: {} };
  },
});
