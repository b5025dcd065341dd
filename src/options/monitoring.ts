// Options of alerts: rows of the one table (table.ts).

import { flag, type Row } from "./option.ts";

export const monitoringOptions = {
  alertWebhook: {
    flag: "alert-webhook",
    env: "RIVULET_ALERT_WEBHOOK",
    unit: "URL",
    why: "Called when an alert begins or ends: Slack's, Alertmanager's or your own. If the URL is a secret, use the variable",
  },
  alertRules: {
    flag: "alert-rule",
    env: "RIVULET_ALERT_RULE",
    kind: "list",
    unit: "CHANGE",
    why: "Change an alert rule: NAME=off, NAME.threshold=600, NAME.for=5m or NAME.severity=page",
  },
  prometheus: flag("prometheus", "Print the rules as a file for Prometheus"),
  sendTest: flag("send-test", "Send one made-up alert, and its end, to the webhook"),
} as const satisfies Record<string, Row>;
