// A topic's configs, those that people change most first; and its deletion.

import { ChangeConfig, DeleteTopic, type TopicWithStats } from "../actions/topic.tsx";
import { param } from "../address.ts";
import { configMeaning } from "../format.ts";
import { actionHref } from "../parts/action-dialog.tsx";
import { Pending, Table, type Column } from "../parts/layout.tsx";
import { useAnswer } from "../polling.ts";
import { v1 } from "../request.ts";
import type { List, TopicConfig } from "../shapes.ts";
import { may } from "../session.ts";

export function TopicSettings({ topic, stats }: TopicWithStats) {
  const answer = useAnswer<List<TopicConfig>>(v1(["topics", topic.name, "configs"]), 5_000);
  const configs = (answer.value?.items ?? []).toSorted((a, b) => interest(b) - interest(a));
  const idle = configs.filter(({ effect }) => effect !== "works");
  const subject = configs.find(({ name }) => name === param("on"));
  return (
    <>
      <Pending answer={answer} />
      <Table
        label="Configs"
        columns={columns}
        rows={configs.filter((one) => !idle.includes(one))}
        keyOf={({ name }) => name}
      />
      {idle.length > 0 && (
        <details>
          <summary>{idle.length} of Kafka's configs have no effect here</summary>
          <Table
            label="Configs without effect"
            columns={idleColumns}
            rows={idle}
            keyOf={({ name }) => name}
          />
        </details>
      )}
      <p class="buttons">
        {may("delete", "topic") && (
          <a class="button late" href={actionHref("delete")}>
            Delete topic
          </a>
        )}
      </p>
      {param("do") === "config" && subject && <ChangeConfig topic={topic.name} config={subject} />}
      {param("do") === "delete" && <DeleteTopic topic={topic} stats={stats} />}
    </>
  );
}

const interest = ({ name }: TopicConfig): number =>
  ["cleanup.policy", "retention.bytes", "retention.ms"].indexOf(name);

const sources = {
  topic: "this topic",
  broker: <i>the node's settings</i>,
  default: <i>default</i>,
};

const columns: readonly Column<TopicConfig>[] = [
  {
    title: "Config",
    class: "name wraps",
    cell: ({ name }) => name.split(/(?<=\.)/).map((part) => [part, <wbr />]),
  },
  {
    title: "Value",
    class: "wraps",
    cell: ({ name, value }) => (
      <>
        <code>{value}</code> <em>{configMeaning(name, value)}</em>
      </>
    ),
  },
  { title: "Set by", class: "wide", cell: ({ source }) => sources[source] },
  {
    title: "Actions",
    class: "number",
    cell: ({ name }) =>
      may("alter_configs", "topic") && (
        <a class="quiet" aria-label={`Change ${name}`} href={actionHref("config", name)}>
          Change
        </a>
      ),
  },
];

const idleColumns: readonly Column<TopicConfig>[] = [
  ...columns.slice(0, 2),
  { title: "Why not", class: "wraps", cell: ({ note }) => <i>{note}</i> },
];
