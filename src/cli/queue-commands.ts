// The commands about leases and subscriptions: rows of the one table (commands.ts).

import type { Command } from "./commands.ts";

const usual = ["url", "configFile", "json"] as const;
const queue = () => import("./queue.ts");
const subscriptions = () => import("./subscriptions.ts");
const fromInput =
  "Reads standard input: what `rivulet queue lease` has printed, or a lease a line. Exits with 1 if one was over.";

export const queueCommands: readonly Command[] = [
  {
    name: "groups configs",
    positionals: ["GROUP"],
    summary: "Show or change a group's configs",
    about: "Under Kafka's names. A group may be configured before it is made.",
    options: [...usual, "set", "reset"],
    examples: [
      ["rivulet groups configs mailer", "all of them"],
      [
        "rivulet groups configs mailer --set errors.deadletterqueue.topic.name=mails.dead",
        "keep what fails",
      ],
    ],
    load: async () => (await queue()).groupConfigs,
  },
  {
    name: "queue lease",
    positionals: ["GROUP", "TOPICS"],
    summary: "Take records of a work queue for a while",
    about:
      "Prints each as a line of JSON with its lease. What is not acknowledged in time comes again, to anybody in the group.\nTOPICS are parted by commas. Prints nothing when no record is available.",
    options: [
      "url",
      "configFile",
      "leaseRecords",
      "leaseFor",
      "leaseWait",
      "keyOrder",
      "leaseFrom",
      "decode",
    ],
    examples: [
      ["rivulet queue lease mailer mails --max 1 --for 5m", "one record, for five minutes"],
    ],
    load: async () => (await queue()).lease,
  },
  {
    name: "queue ack",
    positionals: ["GROUP"],
    summary: "Say that leased records are done",
    about: fromInput,
    options: usual,
    examples: [["rivulet queue ack mailer", "they do not come again"]],
    load: async () => (await queue()).ack,
  },
  {
    name: "queue nack",
    positionals: ["GROUP"],
    summary: "Hand leased records back, or give them up",
    about: fromInput,
    options: [...usual, "nackDelay", "reject", "reason"],
    examples: [["rivulet queue nack mailer --delay 1m", "they come again in a minute"]],
    load: async () => (await queue()).nack,
  },
  {
    name: "queue extend",
    positionals: ["GROUP"],
    summary: "Keep leased records for longer",
    about: fromInput,
    options: [...usual, "leaseFor"],
    examples: [["rivulet queue extend mailer --for 10m", "ten minutes from now"]],
    load: async () => (await queue()).extend,
  },
  {
    name: "subscriptions put",
    positionals: ["NAME", "TOPICS", "TARGET"],
    summary: "Push the records of topics to a URL",
    about:
      "Makes the subscription and prints its secret, or replaces its settings. TOPICS are parted by commas.\n" +
      "Records are read with your rights. A target that is not public needs `rivulet start --push-allow HOST`.",
    options: [
      ...usual,
      "shareGroup",
      "leaseFrom",
      "pushOrder",
      "pushBatch",
      "pushLinger",
      "pushConcurrency",
      "pushAttempts",
      "deadLetterTopic",
      "where",
      "decode",
      "pushFields",
    ],
    examples: [
      [
        "rivulet subscriptions put billing orders https://example.com/hook --ordered key",
        "in order for each key",
      ],
    ],
    load: async () => (await subscriptions()).put,
  },
  {
    name: "subscriptions list",
    positionals: [],
    summary: "List the subscriptions",
    about: "Name, state, topics and target.",
    options: usual,
    examples: [["rivulet subscriptions list", "a line each"]],
    load: async () => (await subscriptions()).list,
  },
  ...(
    [
      [
        "describe",
        "Show how a subscription is doing",
        "Exits with 1 if it cannot read, its last attempt has failed, or its target has ended it.",
      ],
      [
        "attempts",
        "Show a subscription's last requests",
        "The newest first, with the target's answers.",
      ],
      [
        "test",
        "Send a signed delivery without records",
        "Exits with 1 unless the target answers 2xx.",
      ],
      ["pause", "Deliver nothing for now", "Requests that are under way are finished."],
      ["resume", "Go on after a pause, or after a 410", "It goes on where it was."],
      [
        "rotate",
        "Sign with a new secret",
        "Prints it. For a while deliveries carry both signatures.",
      ],
      [
        "delete",
        "Delete a subscription",
        "Its group stays where it is, until `rivulet groups delete`.",
      ],
    ] as const
  ).map(([verb, summary, about]): Command => ({
    name: `subscriptions ${verb}`,
    positionals: ["NAME"],
    summary,
    about,
    options: verb === "rotate" ? [...usual, "keepSecret"] : usual,
    examples: [[`rivulet subscriptions ${verb} billing`, "the one named billing"]],
    load: async () => (await subscriptions()).byVerb[verb],
  })),
];
