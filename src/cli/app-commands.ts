// The commands about Streams apps: rows of the one table (commands.ts).

import type { Command } from "./commands.ts";

const options = ["url", "configFile", "json"] as const;

export const appCommands: readonly Command[] = [
  {
    name: "apps deploy",
    positionals: ["FILE"],
    summary: "Have the nodes run a Streams app",
    about:
      "FILE is the app as `bun FILE` runs it. It is packed with what it imports, and run here up to its call of run().\n" +
      "It has your rights, and replaces an app of its name. The nodes need --allow-deploy.",
    options,
    examples: [["rivulet apps deploy shop.ts", "waits until it runs"]],
    load: async () => (await import("./apps.ts")).deployApp,
  },
  {
    name: "apps list",
    positionals: [],
    summary: "List the deployed apps",
    about: "Apps that run in processes of their own are not among them: see `rivulet groups list`.",
    options,
    examples: [["rivulet apps list", "name, state, shards, whose rights"]],
    load: async () => (await import("./apps.ts")).listApps,
  },
  {
    name: "apps status",
    positionals: ["NAME"],
    summary: "Show where an app runs, and its lag",
    about: "Exits with 1 if a shard has failed.",
    options,
    examples: [["rivulet apps status shop", "a line a shard"]],
    load: async () => (await import("./apps.ts")).showApp,
  },
  {
    name: "apps logs",
    positionals: ["NAME"],
    summary: "Show what an app has logged",
    about:
      "The last 200 lines of each shard, from the node where it is now; console.log() is among them.",
    options,
    examples: [["rivulet apps logs shop", "oldest first"]],
    load: async () => (await import("./apps.ts")).showAppLog,
  },
  {
    name: "apps reset",
    positionals: ["NAME"],
    summary: "Delete an app's state and views",
    about:
      "It then reads its inputs from their start, and writes its outputs again. A deployed app is stopped meanwhile;\n" +
      "one that runs in processes of its own must have been stopped.",
    options,
    examples: [["rivulet apps reset shop", "after a change that its state does not fit"]],
    load: async () => (await import("./apps.ts")).resetApp,
  },
  {
    name: "apps delete",
    positionals: ["NAME"],
    summary: "Stop a deployed app for good",
    about:
      "Its state and views stay, for the next deployment or a process. `rivulet apps reset` deletes them.",
    options,
    examples: [["rivulet apps delete shop", "its topics stay"]],
    load: async () => (await import("./apps.ts")).deleteApp,
  },
];
