// One topic: its heading, and the tab that the address names.

import { WriteRecord } from "../actions/write.tsx";
import { href, param, path } from "../address.ts";
import { bytes, keptQualifier, rate } from "../format.ts";
import { actionHref } from "../parts/action-dialog.tsx";
import { Breadcrumb, Fact, Missing } from "../parts/layout.tsx";
import { Icon } from "../parts/marks.tsx";
import { UndercountNote } from "../parts/nodes.tsx";
import { useAnswer } from "../polling.ts";
import { v1 } from "../request.ts";
import { rateNow } from "../series.ts";
import type { Stats, Topic } from "../shapes.ts";
import { GroupTable } from "./groups.tsx";
import { TopicPartitions } from "./topic-partitions.tsx";
import { TopicRecords } from "./topic-records.tsx";
import { TopicSettings } from "./topic-settings.tsx";
import { may, mayCreateTopics } from "../session.ts";

/** Each with the actions on the topic of which it needs one. */
const tabNeeds = {
  Records: ["read"],
  Partitions: ["describe"],
  Groups: ["describe"],
  Settings: ["describe_configs", "delete"],
};

export function TopicPage({ name }: { readonly name: string }) {
  const { value: topic, problem } = useAnswer<Topic>(v1(["topics", name]), 5_000);
  const stats = useAnswer<Stats>(topic && v1(["stats"], { topic: name })).value;
  if (topic === null && problem?.code === "unknown_topic_or_partition")
    return <NoSuchTopic name={name} />;
  if (topic === null) return <Missing title={name}>{problem?.message ?? "Loading"}</Missing>;
  const tabs = Object.entries(tabNeeds).flatMap(([title, needs]) =>
    needs.some((action) => may(action, "topic")) ? title : [],
  );
  const tab = tabs.find((one) => one.toLowerCase() === path.value[2]) ?? tabs.at(0);
  const own = stats?.items.at(0);
  return (
    <div class={tab === "Records" ? "page whole" : "page"}>
      <header class="top">
        <Breadcrumb section="Topics" name={name} />
        <p class="facts">
          {own && (
            <>
              <span>
                <b>{rate(rateNow(own.written.records, 1_000))}</b> records/s
              </span>
              <Fact prefix={keptQualifier(topic)} n={own.kept} of="record" />
              <span>
                <b>{bytes(own.bytes)}</b>
              </span>
            </>
          )}
          <Fact n={topic.partitions} of="partition" />
          <Fact n={topic.replicationFactor} of="replica" />
        </p>
        {!topic.internal && may("write", "topic") && (
          <a class="button primary" href={actionHref("write")}>
            <Icon name="plus" /> Write
          </a>
        )}
      </header>
      <UndercountNote topics={[topic]} />
      <nav class="tabs" aria-label="Topic">
        {tabs.map((one, i) => (
          <a
            key={one}
            href={i === 0 ? href("topics", name) : href("topics", name, one.toLowerCase())}
            aria-current={one === tab ? "page" : undefined}
          >
            {one}
          </a>
        ))}
      </nav>
      {tab === "Records" && <TopicRecords key={topic.topicId} topic={topic} stats={stats} />}
      {tab === "Partitions" && <TopicPartitions topic={topic} stats={own} />}
      {tab === "Groups" && <GroupTable topic={name} />}
      {tab === "Settings" && <TopicSettings topic={topic} stats={own} />}
      {param("do") === "write" && <WriteRecord topic={name} />}
    </div>
  );
}

/** The node's own words are for a terminal. */
function NoSuchTopic({ name }: { readonly name: string }) {
  return (
    <Missing title={name}>
      There is no topic {name}.{" "}
      {mayCreateTopics() && (
        <a class="link" href={`${href("topics")}?do=create`}>
          New topic
        </a>
      )}
    </Missing>
  );
}
