// The commands about connectors: rows of the one table (commands.ts).

import type { Command } from "./commands.ts";

const usual = ["url", "configFile", "json"] as const;
const load = () => import("./connect.ts");

export const connectCommands: readonly Command[] = [
  {
    name: "connect create",
    positionals: ["NAME", "[FILE]"],
    summary: "Create a connector, or change it",
    about:
      "Takes its settings from a file of Kafka Connect, JSON or properties (- is standard input), and from --set. They\n" +
      "replace all that a connector of that name had. The nodes run it, and start it anew when it fails.",
    options: [...usual, "set"],
    examples: [
      ["rivulet connect create shop shop.json", "as for Kafka Connect"],
      ["rivulet connect create demo --set connector.class=datagen --set topic=orders", "made up"],
    ],
    load: async () => (await load()).createConnector,
  },
  {
    name: "connect preview",
    positionals: ["[FILE]"],
    summary: "Show the first records of a configuration; nothing is written",
    about:
      "Checks the settings, connects, and prints up to ten records as the transforms leave them.",
    options: [...usual, "set"],
    examples: [["rivulet connect preview shop.json", "a record a line"]],
    load: async () => (await load()).previewConnector,
  },
  {
    name: "connect list",
    positionals: [],
    summary: "List the connectors",
    about: "Lists the connectors, each with the worst state of its tasks.",
    options: usual,
    examples: [["rivulet connect list", "name, type, class, state"]],
    load: async () => (await load()).listConnectors,
  },
  {
    name: "connect status",
    positionals: ["NAME"],
    summary: "Show a connector's tasks, warnings and errors",
    about:
      "Exits with 1 while a task is failing. A warning does not count, not even that a sink's target is away.",
    options: usual,
    examples: [["rivulet connect status shop", "a line a task"]],
    load: async () => (await load()).showConnector,
  },
  {
    name: "connect logs",
    positionals: ["NAME"],
    summary: "Print a connector's last log lines",
    about: "Prints the last 200 lines of each task, from the node where it is now.",
    options: usual,
    examples: [["rivulet connect logs shop", "oldest first"]],
    load: async () => (await load()).showLogs,
  },
  {
    name: "connect offsets",
    positionals: ["NAME", "[FILE]"],
    summary: "Show or set where a connector is",
    about:
      "With a file, in the form that --json prints, sets these offsets; null forgets one. Stop the connector first.",
    options: usual,
    examples: [
      ["rivulet connect offsets shop --json > offsets.json", "to edit"],
      ["rivulet connect offsets shop offsets.json", "go on from there"],
    ],
    load: async () => (await load()).offsets,
  },
  {
    name: "connect retry",
    positionals: ["NAME"],
    summary: "Give a sink its dead letters again",
    about:
      "The sink reads the dead letters that it has not tried again before. Nothing is written to their first topics.\n" +
      "They arrive after newer records of their keys. Those that fail again become new dead letters.",
    options: usual,
    examples: [["rivulet connect retry to-search", "after the cause was mended"]],
    load: async () => (await load()).retry,
  },
  ...(
    [
      ["pause", "Pause a connector", "Its tasks end after a last commit."],
      [
        "stop",
        "Stop a connector, so that its offsets can be set",
        "As pause, and it has no tasks.",
      ],
      [
        "resume",
        "Let a connector run again",
        "It goes on from its offsets. Failed tasks try again now.",
      ],
      ["delete", "Delete a connector", "Its offsets stay: a new one of that name goes on there."],
    ] as const
  ).map(([verb, summary, about]): Command => ({
    name: `connect ${verb}`,
    positionals: ["NAME"],
    summary,
    about,
    options: usual,
    examples: [[`rivulet connect ${verb} shop`, "through any node"]],
    load: async () => (await load()).change(verb),
  })),
];
