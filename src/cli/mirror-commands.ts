// The commands about mirrors: rows of the one table (commands.ts).

import type { Command } from "./commands.ts";

const usual = ["url", "configFile", "json"] as const;
const back = ["backUrl", "backTokenFile", "backCa"] as const;

export const mirrorCommands: readonly Command[] = [
  {
    name: "mirror create",
    positionals: ["NAME"],
    summary: "Copy topics from another cluster",
    about:
      "Run at the target. Copies records at their offsets, configs, ACLs and groups' offsets, and keeps up.\n" +
      "The source stays the owner: the copies can be read, not written.",
    options: [...usual, "mirrorFrom", "mirrorTopics", "fromTokenFile", "fromCa", "skipAcls"],
    examples: [
      ["rivulet mirror create dr --from http://eu:7480 --topics 'orders.*'", "orders, orders.eu"],
    ],
    load: async () => (await import("./mirror.ts")).createMirror,
  },
  {
    name: "mirror list",
    positionals: [],
    summary: "List the mirrors",
    about: "Lists the mirrors that copy into this cluster.",
    options: usual,
    examples: [["rivulet mirror list", "name, source, pattern, problems"]],
    load: async () => (await import("./mirror.ts")).listMirrors,
  },
  {
    name: "mirror status",
    positionals: ["NAME"],
    summary: "Show a mirror's topics and lag",
    about: "Asks both clusters. Exits with 1 if the mirror has a problem.",
    options: usual,
    examples: [["rivulet mirror status dr", "a line a topic"]],
    load: async () => (await import("./mirror.ts")).showMirror,
  },
  {
    name: "mirror switch",
    positionals: ["NAME"],
    summary: "Take a mirror's topics over, without loss",
    about:
      "The source stops taking writes, this cluster copies the rest and goes on at the next offset, and the source\n" +
      "becomes its mirror. To switch back, run the same there. Once begun it goes on without this command.\n" +
      "Refuses while a group that has members here may skip records. Exits with 1, having switched, if that begins\n" +
      "only once the source has stopped, or if a topic was left out.",
    options: [...usual, ...back],
    examples: [["rivulet mirror switch dr --url http://us:7480", "us owns them afterwards"]],
    load: async () => (await import("./mirror.ts")).switchMirror,
  },
  {
    name: "mirror promote",
    positionals: ["NAME"],
    summary: "Take a mirror's topics over from a dead source",
    about:
      "Goes on with what was copied. If the source returns it becomes a mirror, and keeps the records that only it\n" +
      "has in TOPIC.diverged-EPOCH. Exits with 1, having promoted, if a group with members here may skip records.",
    options: [...usual, "acceptLoss", ...back],
    examples: [["rivulet mirror promote dr --accept-loss", "says up to when it has everything"]],
    load: async () => (await import("./mirror.ts")).promoteMirror,
  },
  {
    name: "mirror delete",
    positionals: ["NAME"],
    summary: "Stop copying",
    about: "The topics stay and keep their owner. A new mirror goes on where this one stopped.",
    options: usual,
    examples: [["rivulet mirror delete dr", "nothing changes at the source"]],
    load: async () => (await import("./mirror.ts")).deleteMirror,
  },
];
