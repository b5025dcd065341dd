// Writes the list of functions in docs/sql-functions.md anew from their table: `bun test/sql/function-docs.ts`.

import { readFileSync, writeFileSync } from "node:fs";
import { builtIn, type Description } from "../../src/sql/functions/catalogue.ts";

export const docsFile = new URL("../../docs/sql-functions.md", import.meta.url);

const marker = "<!-- From here on made by test/sql/function-docs.ts -->";

const entryOf = ({ name, description, signatures }: Description): string =>
  [
    `- **${name}**: ${description.replaceAll(/[*$]/g, "\\$&")}`,
    ...signatures.map((one) => `  - \`${one}\``),
  ].join("\n");

export function docsText(): string {
  const [head] = readFileSync(docsFile, "utf8").split(marker);
  const families = Map.groupBy(builtIn.list(), ({ family }) => family);
  const sections = [...families].map(
    ([family, all]) => `## ${family}\n\n${all.map(entryOf).join("\n")}\n`,
  );
  return `${head}${marker}\n\n${sections.join("\n")}`;
}

if (import.meta.main) writeFileSync(docsFile, docsText());
