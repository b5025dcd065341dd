// As much of Gherkin as the feature files use: tags, backgrounds, scenarios, outlines, doc strings.

export interface Step {
  readonly text: string;
  doc: string;
}

export interface Scenario {
  readonly name: string;
  /** Its own and its feature's. */
  readonly tags: readonly string[];
  readonly steps: Step[];
  examples?: string[][];
}

export function scenariosOf(source: string): Scenario[] {
  const scenarios: Scenario[] = [];
  const background: Step[] = [];
  let featureTags: string[] = [];
  const tags: string[] = [];
  // Before the first heading stands prose, which may begin as a step does.
  let steps: Step[] = [];
  const lines = source.split("\n");
  for (let at = 0; at < lines.length; at += 1) {
    const line = lines[at].trim();
    if (line.startsWith("@")) tags.push(...line.split(/\s+/));
    else if (line.startsWith("Feature:")) featureTags = tags.splice(0);
    else if (line.startsWith("Background:")) steps = background;
    else if (/^Scenario( Outline)?:/.test(line)) {
      steps = [...background];
      scenarios.push({
        name: `${at + 1} ${line}`,
        tags: [...featureTags, ...tags.splice(0)],
        steps,
      });
    } else if (line.startsWith("Examples:")) scenarios.at(-1)!.examples = [];
    else if (line.startsWith("|"))
      scenarios.at(-1)?.examples?.push(line.split(/\s*\|\s*/).slice(1, -1));
    else if (/^(Given|When|Then|And|But) /.test(line))
      steps.push({ text: line.replace(/^\w+ /, ""), doc: "" });
    else if (line.startsWith('"""')) {
      const indent = new RegExp(`^ {0,${lines[at].indexOf('"')}}`);
      const doc = [];
      while (lines[++at].trim() !== '"""') doc.push(lines[at].replace(indent, ""));
      steps.at(-1)!.doc = doc.join("\n");
    }
  }
  return scenarios.flatMap(expanded);
}

function expanded(scenario: Scenario): Scenario[] {
  if (scenario.examples === undefined) return [scenario];
  const [names, ...rows] = scenario.examples;
  return rows.map((row) => {
    const fill = (text: string) =>
      text.replaceAll(/<(\w+)>/g, (all, name: string) => row[names.indexOf(name)] ?? all);
    return {
      ...scenario,
      steps: scenario.steps.map(({ text, doc }) => ({ text: fill(text), doc: fill(doc) })),
    };
  });
}
