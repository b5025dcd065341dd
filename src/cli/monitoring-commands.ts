// Commands for watching a cluster: rows of the table in commands.ts.

import type { Command } from "./commands.ts";

export const monitoringCommands: readonly Command[] = [
  {
    name: "alerts",
    positionals: [],
    summary: "Show what is wrong now, and what to do",
    about:
      "Shows the alerts of the whole cluster. The exit code is 1 while one fires.\n" +
      "With --prometheus no node is asked: --url is then where the rules' links to the runbook lead.",
    options: ["url", "configFile", "prometheus", "alertRules", "sendTest", "alertWebhook", "json"],
    examples: [
      ["rivulet alerts", "what fires, and what is about to"],
      ["rivulet alerts --prometheus > rivulet-rules.yml", "the same rules, for Prometheus"],
      ["rivulet alerts --send-test --alert-webhook http://127.0.0.1:9093/api/v2/alerts", "try it"],
    ],
    load: async () => (await import("./alerts.ts")).alerts,
  },
  {
    name: "board",
    positionals: [],
    summary: "Print a Grafana board for /metrics",
    about: "Prints JSON for Grafana's import, or for a folder that it provisions from.",
    options: [],
    examples: [["rivulet board > rivulet-board.json", "fifteen plots"]],
    load: async () => (await import("./board.ts")).board,
  },
  {
    name: "doctor",
    positionals: [],
    summary: "Check every node: ports, disk, clock, certificate, versions",
    about:
      "Asks every node of the cluster, and tries its ports from this machine. One line a check, with what to do where it\n" +
      "is not well. Changes nothing. The exit code is 1 if a check fails; a warning does not count.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet doctor", "before going live, and when something is odd"]],
    load: async () => (await import("./doctor.ts")).doctor,
  },
  {
    name: "bundle",
    positionals: [],
    summary: "Print all that a bug report needs, without secrets",
    about:
      "Prints one JSON document: the cluster's state, alerts, the doctor's findings, and of each node its options, metrics\n" +
      "and the last 500 lines of its log. It holds no record, key, token or password. It does hold addresses and the\n" +
      "names of topics, groups and users: read it before you send it.",
    options: ["url", "configFile"],
    examples: [["rivulet bundle > bundle.json", "attach it to the report"]],
    load: async () => (await import("./bundle.ts")).bundle,
  },
];
