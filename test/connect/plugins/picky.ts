// A sink into a file that refuses one number, and is away while a file says so.

import { appendFileSync, existsSync } from "node:fs";
import {
  bool,
  DataError,
  defineSink,
  int,
  RetriableError,
  text,
} from "../../../src/connect/index.ts";

export default defineSink({
  name: "picky",
  config: {
    file: text({ required: true, doc: "Gets a line a record." }),
    refuses: int({ doc: "The n that it cannot take." }),
    opens: bool({ default: true, doc: "Whether it can be opened." }),
  },
  open: (context) =>
    context.config.opens
      ? {
          async write(records) {
            const { file, refuses } = context.config;
            if (existsSync(context.file(`${file}.away`)))
              throw new RetriableError("The target is away");
            const numbers = records.map(({ value }) => (value as { n: number }).n);
            if (refuses !== null && numbers.includes(refuses)) throw new DataError("it is unlucky");
            const lines = records.map(
              ({ topic }, at) => `${topic} ${numbers[at]} ${context.rewinds}\n`,
            );
            appendFileSync(context.file(file), lines.join(""));
          },
        }
      : Promise.reject(new Error("The target is shut")),
});
