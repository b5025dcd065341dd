// What holds for every file, as functions from a file's text to its faults: tidy.test.ts runs them over the tree and,
// each with a planted fault, over made-up files.
//
// Lengths of functions need a parser and are oxlint's (oxlintrc.json beside this file); everything else is text.

export interface SourceFile {
  /** From the root, with slashes. */
  readonly path: string;
  readonly text: string;
}

/** Which part may import which; "." stands for files directly in src/. A part may always import itself. */
export const directions: Readonly<Record<string, readonly string[]>> = {
  raft: [],
  "src/bytes": ["."],
  "src/options": ["."],
  "src/records": ["src/bytes", "."],
  "src/journal": ["src/records", "src/bytes", "drizzle", "."],
  "src/transport": ["src/sockets", "src/bytes", "."],
  "src/consensus": ["raft", "src/transport", "src/journal", "src/bytes", "."],
  "src/partition": ["src/consensus", "src/journal", "src/records", "src/bytes", "."],
  "src/cluster": [
    "src/transport",
    "src/consensus",
    "src/journal",
    "src/records",
    "src/bytes",
    "drizzle",
    ".",
  ],
  "src/coordinator": [
    "src/partition",
    "src/consensus",
    "src/journal",
    "src/records",
    "src/bytes",
    ".",
  ],
  "src/groups": ["src/coordinator", "src/schema", "src/bytes", "."],
  "src/shares": ["src/coordinator", "src/schema", "src/bytes", "."],
  "src/transactions": ["src/coordinator", "src/schema", "."],
  "src/registry": ["src/journal", "src/records", "src/bytes", "."],
  "src/tier": ["src/partition", "src/journal", "src/records", "src/bytes", "."],
  "src/broker": [
    "src/shares",
    "src/tier",
    "src/registry",
    "src/transactions",
    "src/groups",
    "src/coordinator",
    "src/partition",
    "src/cluster",
    "src/transport",
    "src/consensus",
    "src/journal",
    "src/records",
    "src/bytes",
    ".",
  ],
  "src/security": ["src/cluster", "src/transactions", "src/transport", "src/bytes", "."],
  "src/durable-streams": [
    "src/broker",
    "src/security",
    "src/cluster",
    "src/transport",
    "src/records",
    "src/bytes",
    ".",
  ],
  "src/s2": ["src/broker", "src/transport", "src/cluster", "src/records", "src/bytes", "."],
  "src/mirror": [
    "src/broker",
    "src/security",
    "src/cluster",
    "src/partition",
    "src/transport",
    "src/tls",
    "src/records",
    "src/bytes",
    ".",
  ],
  "src/push": ["src/broker", "src/security", "src/cluster", "src/transport", "src/bytes", "."],
  "src/backup": [
    "src/sql",
    "src/connect",
    "src/jobs",
    "src/push",
    "src/s2",
    "src/durable-streams",
    "src/mirror",
    "src/tier",
    "src/broker",
    "src/security",
    "src/cluster",
    "src/transactions",
    "src/registry",
    "src/partition",
    "src/transport",
    "src/records",
    "src/bytes",
    "edge/client",
    ".",
  ],
  "src/sql": [
    "src/jobs",
    "src/streams",
    "src/broker",
    "edge/client",
    "edge/contract",
    "src/dataflow",
    "src/views",
    "src/journal",
    "src/registry",
    "src/records",
    "src/bytes",
    ".",
  ],
  "src/jobs": [
    "src/connect",
    "src/streams",
    "src/sql",
    "src/broker",
    "src/security",
    "src/cluster",
    "src/transport",
    "src/records",
    "src/bytes",
    "edge/client",
    ".",
  ],
  "src/streams": [
    "src/tls",
    "src/dataflow",
    "src/views",
    "src/jobs",
    "src/journal",
    "src/records",
    "src/bytes",
    "edge/client",
    "src/registry",
    ".",
  ],
  "src/views": [
    "src/sql",
    "src/streams",
    "src/broker",
    "src/journal",
    "src/records",
    "src/bytes",
    ".",
  ],
  "src/monitoring": [
    "src/options",
    "src/broker",
    "src/cluster",
    "src/partition",
    "src/security",
    "src/sockets",
    "edge/contract",
    ".",
  ],
  "src/dataflow": ["src/journal", "src/bytes", "."],
  "src/sockets": ["."],
  "src/tls": ["src/cluster", "src/transport", "src/sockets", "edge/client", "."],
  "src/schema": ["src/bytes", "."],
  "src/kafka": [
    "src/security",
    "src/broker",
    "src/cluster",
    "src/schema",
    "src/sockets",
    "src/records",
    "src/bytes",
    ".",
  ],
  "edge/contract": ["."],
  "edge/client": ["edge/contract"],
  "edge/http": ["src/bytes", "src/sockets", "."],
  "edge/deploy": ["edge/console", "."],
  "edge/console": ["edge/client", "edge/contract"],
  "edge/server": [
    "src/push",
    "src/monitoring",
    "src/s2",
    "src/backup",
    "src/sql",
    "src/streams",
    "src/views",
    "src/jobs",
    "src/connect",
    "src/mirror",
    "src/durable-streams",
    "src/registry",
    "src/security",
    "edge/contract",
    "edge/http",
    "src/sockets",
    "src/broker",
    "src/cluster",
    "src/records",
    "src/bytes",
    ".",
  ],
  edge: ["edge/server", "edge/http", "edge/contract", "src/sockets", "."],
  // The composition root knows everything, and those who start a node know it.
  "src/node": [
    "src/options",
    "src/push",
    "src/monitoring",
    "src/s2",
    "src/backup",
    "src/sql",
    "src/views",
    "src/jobs",
    "src/mirror",
    "src/durable-streams",
    "src/records",
    "src/registry",
    "edge/http",
    "src/security",
    "edge",
    "edge/client",
    "edge/server",
    "src/kafka",
    "src/tls",
    "src/sockets",
    "src/broker",
    "src/cluster",
    "src/transport",
    "src/consensus",
    "src/journal",
    "src/bytes",
    ".",
  ],
  "src/connect": [
    "src/jobs",
    "src/records",
    "src/registry",
    "src/journal",
    "src/bytes",
    "edge/client",
    ".",
  ],
  "src/demo": ["src/broker", "src/testing", "edge/client", "."],
  "src/cli": [
    "src/options",
    "src/monitoring",
    "src/backup",
    "src/sql",
    "src/jobs",
    "src/streams",
    "src/tier",
    "src/registry",
    "src/security",
    "src/bytes",
    "src/demo",
    "src/tls",
    "src/node",
    "src/cluster",
    "src/journal",
    "src/records",
    "edge/client",
    "edge/contract",
    ".",
  ],
  "src/testing": [
    "src/streams",
    "src/security",
    "src/node",
    "src/cluster",
    "src/transport",
    "src/journal",
    "edge",
    "edge/client",
    "edge/contract",
    "edge/server",
    ".",
  ],
  "src/launcher": ["."],
  drizzle: [],
};

/** Files in src/ itself are the ground that all stand on; these stand on others. */
const roofs: Readonly<Record<string, readonly string[]>> = {
  "src/main.ts": ["src/launcher", "."],
  "src/command.ts": ["src/cli"],
  "src/launcher/embedded-files.ts": ["src/connect", "src/sql", "src/streams", "edge/client", "."],
};

export const fileLinesMax = 600;

/** Every fault of one file, "path: what is wrong". */
export function faultsOf(file: SourceFile): string[] {
  const rules = [
    direction,
    head,
    length,
    name,
    outward,
    ownFiles,
    json,
    types,
    words,
    seeds,
    places,
  ];
  return rules.flatMap((rule) => rule(file)).map((fault) => `${file.path}: ${fault}`);
}

const isSource = ({ path }: SourceFile): boolean => /^(src|raft|edge|drizzle)\//.test(path);
const isScript = ({ path }: SourceFile): boolean => /\.(tsx?|js)$/.test(path);

export function direction(file: SourceFile): string[] {
  if (!isSource(file) || !isScript(file)) return [];
  const from = partOf(file.path);
  const allowed = roofs[file.path] ?? directions[from] ?? (from === "." ? [] : null);
  if (allowed === null) return [`the folder ${from} has no row in the table of directions`];
  return importsOf(file)
    .map(partOf)
    .filter((to) => to !== from && !allowed.includes(to))
    .map((to) => `${from} must not import from ${to}`);
}

/** Relative imports, as paths from the root. */
function importsOf({ path, text }: SourceFile): string[] {
  const found = text.matchAll(/\b(?:from|import)\s*\(?\s*"(\.[^"]+)"/g);
  const folder = path.split("/").slice(0, -1);
  return [...found].map(([, to]) => {
    const steps = [...folder];
    for (const step of to.split("/"))
      if (step === "..") steps.pop();
      else if (step !== ".") steps.push(step);
    return steps.join("/");
  });
}

/** "src/journal" for everything below it, "." for files of src/ itself and package.json. */
function partOf(path: string): string {
  const [top, next, below] = path.split("/");
  if (next === undefined) return ".";
  if (top === "src") return below === undefined ? "." : `src/${next}`;
  if (top === "edge") return below === undefined ? "edge" : `edge/${next}`;
  return top;
}

export function head(file: SourceFile): string[] {
  if (!isScript(file) || file.path.endsWith(".test.ts")) return [];
  const first = file.text.replace(/^#!.*\n/, "");
  return first.startsWith("// ") ? [] : ["opens without a head comment"];
}

export function length({ path, text }: SourceFile): string[] {
  const lines = text.split("\n").length - 1;
  const exempt = /\.(lock|json|sql|txt|md)$/.test(path) || path === "LICENSE";
  return lines > fileLinesMax && !exempt ? [`has ${lines} lines, at most ${fileLinesMax}`] : [];
}

export function name({ path }: SourceFile): string[] {
  const file = path.split("/").at(-1) ?? "";
  const banned = /(^|[-_.])(utils?|helpers?|common|misc|manager)([-_.]|$)/.test(
    path.replaceAll("/", "-"),
  );
  const kebab =
    !/\.(ts|js)$/.test(file) || /^[a-z0-9]+(-[a-z0-9]+)*(\.test|\.real)?\.(ts|js)$/.test(file);
  return [
    ...(banned ? ["has a name that says nothing: utils, helpers, common, misc, manager"] : []),
    ...(kebab ? [] : ["is not named in kebab-case"]),
  ];
}

/** The world and the adapters to a runtime; each is named, no folder is let off. */
const adapters = new Set([
  "src/world.ts",
  "src/cli/terminal.ts",
  "src/launcher/rivulet.js",
  "src/node/port-owner.ts",
  "src/testing/surroundings.ts",
]);

export function outward(file: SourceFile): string[] {
  if (!isSource(file) || adapters.has(file.path) || /^edge\/(client|console)\//.test(file.path))
    return [];
  const banned =
    /\b(Date\.now|performance\.now|setTimeout|setInterval|setImmediate|queueMicrotask|Math\.random|getRandomValues|randomUUID|AbortSignal\.timeout|new Date\(\))/g;
  return [...withoutComments(file.text).matchAll(banned)].map(
    ([, call]) => `uses ${call}: clock, timers and random come from the World`,
  );
}

/** The first asks for a module of Bun's own, the second builds the console in a checkout, the third is never in the executable. */
const findOwnFiles =
  /^(src\/journal\/file-sync|edge\/server\/console|src\/testing\/outside-bun|src\/main|src\/program-files)\.ts$|^(src\/launcher|edge\/(client|console|deploy))\//;

/** The executable has no sources beside it, and is no Bun that runs a script. */
export function ownFiles(file: SourceFile): string[] {
  if (!isSource(file) || findOwnFiles.test(file.path)) return [];
  const banned = /\b(process\.execPath|import\.meta\.(?:url|dir|file|resolve)\w*|createRequire)\b/g;
  return [...withoutComments(file.text).matchAll(banned)].map(
    ([, word]) => `uses ${word}: the program's own files come from src/program-files.ts`,
  );
}

const doors = /^(edge\/(server|http)|src\/(kafka|security|transport|sockets|sql\/server))\//;
/** These parse a single string, or what the node itself wrote. */
const parseOwnJson =
  /^edge\/server\/(json-reader|node-routes|console|ksql\/queries|compat\/kafka-rest\/(json-body|instances))\.ts$/;

export function json({ path, text }: SourceFile): string[] {
  if (!doors.test(path) || parseOwnJson.test(path)) return [];
  return withoutComments(text).includes("JSON.parse")
    ? ["uses JSON.parse: a caller's JSON is read by src/bytes/numeric-names.ts"]
    : [];
}

export function types(file: SourceFile): string[] {
  if (!/\.tsx?$/.test(file.path)) return [];
  const code = withoutComments(file.text);
  const directive = /@ts-(?:ignore|expect-error|nocheck)\b/.exec(file.text);
  return [
    ...(/(?:[:<|&,]\s*|\bas\s+)any\b(?!\s*[:(])/.test(code) ? ["uses the type any"] : []),
    ...(directive !== null ? [`uses ${directive[0]}`] : []),
  ];
}

export function words({ text }: SourceFile): string[] {
  const found = /\b(TODO|FIXME|XXX|HACK)\b/.exec(text);
  return found === null ? [] : [`holds ${found[0]}: do it, or write down why not`];
}

/** A seed's meaning shifts with the code; its story stands in the simulator's list of known seeds. */
export function seeds(file: SourceFile): string[] {
  const found = isSource(file) ? /(?:\/\/|\*).*\b(seeds?(?: |\n[ */]+)\d+)/.exec(file.text) : null;
  return found === null ? [] : [`names ${found[1]} in a comment: say what happens instead`];
}

/** Files that comments name and that are not there; `names`: of all files, without their folders. */
export function missingFiles({ path, text }: SourceFile, names: ReadonlySet<string>): string[] {
  const comments = isSource({ path, text }) ? text.match(/^\s*(?:\/\/|\*|\/\*).*$/gm) : null;
  return (comments ?? [])
    .flatMap(
      (line) => line.match(/(?<![\w*{}<>$./-])(?:[\w.-]+\/)*[\w-]+(?:\.test)?\.(?:ts|md)\b/g) ?? [],
    )
    .filter((named) => !names.has(named.split("/").at(-1)!))
    .map((named) => `${path}: names ${named} in a comment, which is not there`);
}

export function places({ path, text }: SourceFile): string[] {
  const machine = /["'`\s(](\/(?:work|root|home\/\w+|Users\/\w+)\/[\w.-]*)/.exec(text);
  // The host of a package registry; not a file, a call or a config of the schema registry.
  const registry =
    /(?<!schema\.)\bregistry\.(?!(?:ts|md|test\.ts)\b|[\w.]+\()[a-z]+|\/\/[a-z.]*npm[a-z]*\.(?:org|com)/.exec(
      text,
    );
  const resolved = /lock(?:\.json)?$/.test(path)
    ? /"resolved"|https?:\/\/[^"]*\.tgz/.exec(text)
    : null;
  return [
    ...(machine === null ? [] : [`names a path of a machine: ${machine[1]}`]),
    ...(registry === null ? [] : [`names a registry: ${registry[0]}`]),
    ...(resolved === null ? [] : [`names where a package came from: ${resolved[0]}`]),
  ];
}

/** Line and block comments blanked; texts stay. Good enough to look for calls, not to compile. */
function withoutComments(text: string): string {
  return text.replaceAll(/\/\*[\s\S]*?\*\//g, "").replaceAll(/(^|[\s;{}(,])\/\/.*$/gm, "$1");
}

/** Folders that the map in docs/development.md must name: those below src and edge, and the other tops. */
export function unmapped(map: string, paths: readonly string[]): string[] {
  const parts = new Set(
    paths.filter((path) => /^(src|raft|edge|drizzle|test)\//.test(path)).map(mapped),
  );
  return [...parts].filter((part) => part !== "" && !map.includes(`| \`${part}\``));
}

function mapped(path: string): string {
  const [top, next, below] = path.split("/");
  if (top !== "src" && top !== "edge") return top;
  return below === undefined ? "" : `${top}/${next}`;
}
