// The cluster's alerts: a banner on every page while one fires, and on the cluster's page all of them with what to do.

import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { href } from "../address.ts";
import { counted, duration } from "../format.ts";
import { useAnswer } from "../polling.ts";
import { prefix } from "../prefix.ts";
import { v1 } from "../request.ts";
import { may } from "../session.ts";

interface Alert {
  readonly name: string;
  readonly severity: "page" | "ticket";
  readonly state: "firing" | "pending";
  readonly labels: Readonly<Record<string, string>>;
  readonly summary: string;
  readonly since: number;
  readonly meaning: string;
  readonly steps: readonly string[];
}

/** What fires first, and of that the pages. */
const alerts = signal<readonly Alert[]>([]);
/** Of one rule: a hundred groups may be behind for one reason. */
const shownMax = 5;

/** It asks for the cluster's page too, where it shows nothing. */
export function AlertBanner({ section }: { readonly section: string }) {
  const path = may("describe", "cluster") ? v1(["alerts"]) : null;
  const { value } = useAnswer<{ readonly items: readonly Alert[] }>(path, 5_000);
  useEffect(() => void (alerts.value = value?.items ?? []), [value]);
  const firing = alerts.value.filter(({ state }) => state === "firing");
  // Pending too: it is why the page below does not load.
  const lost = alerts.value.filter(({ name }) => name === "MajorityLost");
  const [first, ...others] = new Set([...lost, ...firing]);
  if (first === undefined || section === "cluster") return null;
  return (
    <p class={`banner ${first.severity}-alert`} role="status">
      <b>{first.summary}.</b> {others.length > 0 && `And ${counted(others.length, "more alert")}.`}
      <a href={href("cluster")}>What to do</a>
    </p>
  );
}

export function AlertList() {
  if (alerts.value.length === 0) return null;
  return (
    <section class="alerts" aria-label="Alerts">
      {[...Map.groupBy(alerts.value, ({ name }) => name)].map(([name, ofRule]) => (
        <RuleAlerts key={name} ofRule={ofRule} />
      ))}
    </section>
  );
}

function RuleAlerts({ ofRule }: { readonly ofRule: readonly Alert[] }) {
  const [{ name, severity, state, meaning, steps }] = ofRule;
  return (
    <details class={state === "firing" ? `${severity}-alert` : undefined}>
      <summary>
        {ofRule.slice(0, shownMax).map((alert) => (
          <span key={JSON.stringify(alert.labels)}>
            <em>{alert.state === "firing" ? severity : "pending"}</em>
            <b>{alert.summary}</b>
            <i>seen for {duration(Math.max(1_000, Date.now() - alert.since))}</i>
          </span>
        ))}
        {ofRule.length > shownMax && <span>and {ofRule.length - shownMax} more</span>}
        <u>What to do</u>
      </summary>
      <p>{meaning}</p>
      <ol>
        {steps.map((step) => (
          <li key={step}>
            {step
              .split("`")
              .map((piece, i) => (i % 2 === 1 ? <code key={i}>{piece}</code> : piece))}
          </li>
        ))}
      </ol>
      <a class="link" href={`${prefix}/docs/alerts#${name.toLowerCase()}`}>
        {name} in the runbook
      </a>
    </details>
  );
}
