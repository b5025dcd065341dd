// What the command line takes, refuses and tells, without any node.

import { describe, expect, test } from "bun:test";
import { tmpdir } from "node:os";
import { join } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { commands } from "../../src/cli/commands.ts";
import { parseCommandLine } from "../../src/cli/arguments.ts";
import type { Option } from "../../src/options/option.ts";
import { optionTable } from "../../src/options/table.ts";
import { startBroker } from "../../src/testing/index.ts";
import { runLine } from "./memory-terminal.ts";

describe("a wrong command line ends with 2 and names the nearest word:", () => {
  for (const [line, hint] of [
    ["strat", 'Did you mean "start"?'],
    ["topics lst", 'Did you mean "topics list"?'],
    ["topic", 'Did you mean "topics"?'],
    ["start --dat x", "Did you mean --data?"],
    ["consume t --until-ned", "Did you mean --until-end?"],
    ["status --durability x", '"rivulet status" does not take --durability'],
    ["produce", '"rivulet produce" needs TOPIC'],
    ["schema config  --compatibility none --url 127.0.0.1:1", "SUBJECT must not be empty"],
    ["topics list extra", 'does not know what to do with "extra"'],
    ["start --stop-timeout-ms soon", "--stop-timeout-ms must be a whole number from 0 to 600000"],
    ["start --stop-timeout-ms -1", "--stop-timeout-ms must be a whole number"],
    ["start --durability maybe", '--durability must be one of full, os, got "maybe"'],
    ["start --data", "--data needs a value: DIR"],
    ["verify --data=~/rivulet", "--data must be a path in full: ~ is not expanded"],
    ["start --json=maybe", "--json must be true or false"],
    ["--data x start", "The command comes first"],
    ["consume t --from-beginning", "Did you mean --from earliest?"],
    ["topics create t --config retention.ms=1", "Did you mean --set?"],
    ["consume t -x", "There is no option -x"],
  ] as const)
    test(line, async () => {
      const { code, err, out } = await runLine(line);
      expect(err).toContain(hint);
      expect({ code, out }).toEqual({ code: 2, out: "" });
    });
});

describe("options come from one table:", () => {
  test("a flag wins over its variable, a variable over the default", () => {
    expect(options("status").url).toBe("http://127.0.0.1:7480");
    expect(options("status", { RIVULET_URL: "http://a" }).url).toBe("http://a");
    expect(options("status --url http://b", { RIVULET_URL: "http://a" }).url).toBe("http://b");
  });

  test("a list gathers, and a variable's is parted by commas", () => {
    expect(options("start --config a=1 --config b=2").config).toEqual(["a=1", "b=2"]);
    expect(options("start", { RIVULET_CONFIG: "a=1, b=2" }).config).toEqual(["a=1", "b=2"]);
  });

  test("a setting in a variable keeps the commas of its value", () => {
    const env = { RIVULET_CONFIG: "a=compact,delete,b=2" };
    expect(options("start", env).config).toEqual(["a=compact,delete", "b=2"]);
  });

  test("a wrong time is told its bounds as they are typed", async () => {
    expect((await runLine("keys add a --ttl 1y")).err).toContain("from 1s to 36500d, got");
    expect((await runLine("backup ./b --keep 4w")).err).toContain("or 7d, got");
  });

  test("a wrong variable is named", async () => {
    const { code, err } = await runLine("start", { env: { RIVULET_LOG_LEVEL: "loud" } });
    expect(err).toContain("RIVULET_LOG_LEVEL must be one of");
    expect(code).toBe(2);
  });

  test("a value may begin with a dash, and = joins", () => {
    expect(options("produce t --key-separator -").keySeparator).toBe("-");
    expect(options("produce t --key-separator=:").keySeparator).toBe(":");
  });

  test("every row is whole: a default within its bounds, a variable of its own name", () => {
    for (const option of Object.values<Option>(optionTable)) {
      if (option.env !== null)
        expect(option.env).toBe(`RIVULET_${option.flag.toUpperCase().replaceAll("-", "_")}`);
      if (typeof option.default === "number") {
        expect(option.default).toBeGreaterThanOrEqual(option.min ?? 0);
        expect(option.default).toBeLessThanOrEqual(option.max ?? Number.MAX_SAFE_INTEGER);
      }
      if (option.kind === "choice") expect(option.choices).toContain(String(option.default));
    }
  });
});

describe("help", () => {
  test("names every command, and goes to standard output", async () => {
    const { code, out } = await runLine("--help");
    for (const { name } of commands) expect(out).toContain(name);
    expect(code).toBe(0);
  });

  for (const command of commands)
    test(`of ${command.name} names its options, and its examples parse`, async () => {
      const { out } = await runLine(`${command.name} --help`);
      for (const name of command.options) expect(out).toContain(`--${optionTable[name].flag}`);
      expect(out.includes("Options:")).toBe(command.options.length > 0);
      for (const [line] of command.examples) {
        const words = line
          .slice(line.indexOf("rivulet ") + 8)
          .split(/ (?:\||>>?) /)[0]
          .split(" ");
        expect(parseCommandLine(words, {}).kind).toBe("run");
      }
    });

  test("of a family of commands lists them", async () => {
    expect((await runLine("topics")).out).toContain("topics create TOPIC");
    expect((await runLine("help topics create")).out).toContain("--replication-factor");
  });
});

test("--version prints the package's version alone", async () => {
  expect(await runLine("--version")).toEqual({ code: 0, out: `${manifest.version}\n`, err: "" });
});

/** Not ./rivulet-data, which the README has made secure. */
const RIVULET_DATA = join(tmpdir(), `rivulet-never-made-${process.pid}`);

test("a start beyond loopback is refused without --insecure", async () => {
  const { code, err } = await runLine("start --http 0.0.0.0:0", { env: { RIVULET_DATA } });
  expect(err).toContain("the same command with --insecure");
  expect(code).toBe(2);
});

test.each([
  [
    "push-allow",
    "10.0.0.0/8 ::/0 ::1 fd00::/64 10.0.0.1/ My_Host a.example.",
    "10.0.0.0/99 ::/129 10.0.0.0/x 10.0.0/8 [::1] a:80 http://a *.example a,b",
  ],
  ["allow-private", "127.0.0.1 localhost", "10.0.0.0/33"],
  [
    "cors-origin",
    "* null http://[::1]:80 https://a.example/ tauri://localhost file:// a.example",
    "x localhost:3000 https://*.example http://a,http://b",
  ],
  [
    "host",
    "a.example *.example ::1 [::1] bücher.example",
    "a.example:7480 [::1]:7480 https://a.example a,b",
  ],
])("--%s refuses what can match nothing", async (flag, good, bad) => {
  const codeOf = async (value: string) => [
    value,
    (await runLine(`config --${flag}=${value}`)).code,
  ];
  for (const value of ["", ...good.split(" ")]) expect(await codeOf(value)).toEqual([value, 0]);
  for (const value of bad.split(" ")) expect(await codeOf(value)).toEqual([value, 2]);
});

for (const [line, words, secret = ""] of [
  ["--http nowhere", '--http must be HOST:PORT, such as 127.0.0.1:7480, got "nowhere"'],
  ["--peer 7490", "--peer must be HOST:PORT"],
  ["--peer 127.0.0.1:1 --join 127.0.0.1:7480", "--join must be a URL such as http://"],
  ["--join http://u:pw@127.0.0.1:1", "--join takes no user or password\n"],
  ["--advertise-http u:pw@host", "--advertise-http takes no user or password\n"],
  ["--peer 127.0.0.1:0", "--peer needs a port of its own"],
  ["--peer 127.0.0.1:1 --durability os", "--durability os is for a node that runs alone"],
  ["--join http://127.0.0.1:1", "--join needs --peer HOST:PORT"],
  ["--region eu", "--region needs --peer"],
  ["--kafka off", "--cluster-secret needs --peer", "x"],
  ["--peer 0.0.0.0:7490 --advertise-peer a:1", "--cluster-secret-file FILE"],
  ["--peer 10.0.0.1:7490", "16 characters or more, it has 5", "short"],
  ["--peer 0.0.0.0:1", "Name it: --advertise-peer HOST:PORT", "s".repeat(16)],
  ["--peer 127.0.0.1:1 --advertise-peer 0.0.0.0:1", "must be an address that other nodes can"],
  ["--peer 127.0.0.1:1 --advertise-peer a:0", "must be an address that other nodes can"],
  ["--peer 127.0.0.1:1 --region a/b/c", '--region must have 1 to 64 letters, digits, ".", "_"'],
  ["--peer 127.0.0.1:1 --peer-tls-cert a", "TLS between nodes needs all three"],
  [
    "--peer 127.0.0.1:1 --cluster-secret-file /nowhere",
    "Cannot read --cluster-secret-file /nowhere: ENOENT",
  ],
  ["--peer 127.0.0.1:1 --cluster-secret-file x", "one is enough", "s".repeat(16)],
] as const)
  test(`start ${line} is a wrong command line`, async () => {
    const { code, err, out } = await runLine(`start ${line}`, {
      env: { RIVULET_DATA, RIVULET_CLUSTER_SECRET: secret },
    });
    expect(err).toContain(words);
    expect({ code, out }).toEqual({ code: 2, out: "" });
  });

test("a client without a node says what to do", async () => {
  const { code, err } = await runLine("status --url http://127.0.0.1:1");
  expect(err).toContain("No answer from http://127.0.0.1:1");
  expect(err).toContain("rivulet start");
  expect(code).toBe(1);
});

test("a secure node that is down is not taken for a matter of trust", async () => {
  const { err } = await runLine(`alerts --url https://127.0.0.1:1 --ca sha256:${"0".repeat(64)}`);
  expect(err).toMatch(/^rivulet: No answer from \S+ \([^(]*\)\.\n.*any other node/);
});

/** The options that a line gives; the line must be right. */
function options(line: string, env: Readonly<Record<string, string>> = {}) {
  const parsed = parseCommandLine(line.split(" "), env);
  if (parsed.kind !== "run") throw new Error(JSON.stringify(parsed));
  return parsed.options;
}

test.each([
  ["sql -e a; -e b;", "--execute may be given only once"],
  ["groups reset g --topic a --topic b --to earliest", "--topic may be given only once"],
  ["acl add u --deny read --topic t --from-host ::1 --from-host ::2", "only once"],
  ["consume t --partition 0 --partition 1", "only once"],
  ["consume t --from earliest --last 1", "not both"],
  ["consume t --from yesterday", "--from must be"],
  ["groups reset g --topic t --to start", "--to must be"],
  ["topics alter t", "Nothing to alter"],
  ["topics alter t --set retention.ms", "NAME=VALUE"],
  ["topics alter t --set retention.ms=-1 --reset retention.ms", "set and reset"],
])("%s is a wrong command line", async (line, words) => {
  const { code, err } = await runLine(`${line} --url 127.0.0.1:2 --url 127.0.0.1:1`);
  expect(err).toContain(words);
  expect(code).toBe(2);
});

test.each([
  ["x/../../topics/orders", true],
  ["../topics/orders", true],
  ["x/..", true],
  ["x../..y/...", false],
])("the group %s could steer a proxy, and is not deleted: %p", async (name, isRefused) => {
  const { err } = await runLine(`groups delete ${name} --url http://127.0.0.1:1`);
  expect(err).toContain(isRefused ? "a proxy could follow the .." : "No answer from");
});

test("consume commits for no group whose name could steer a proxy", async () => {
  const { err } = await runLine("consume orders --group x/../billing --url http://127.0.0.1:1");
  expect(err).toContain("a proxy could follow the ..");
});

test("the name of a group cannot steer the terminal", async () => {
  await using broker = await startBroker();
  await broker.send("orders", { value: "paid" });
  const how = { env: { RIVULET_URL: broker.url }, screen: { columns: 80, rows: 24 } };
  const name = "a\x1b[2Jb";
  const reset = await runLine(`groups reset ${name} --topic orders --to earliest`, how);
  expect(reset.err).toStartWith("Consumers of a\\u001b[2Jb");
  for (const line of ["groups list", `groups describe ${name}`])
    expect((await runLine(line, how)).out).toStartWith("a\\u001b[2Jb");
});
