// The newest events of the audit log, one line each. It is a topic: each line opens its record there.

import { href, param, setParams } from "../../address.ts";
import { dateTime } from "../../format.ts";
import { Pager, pageRows, Pending, recordHref, Table, type Column } from "../../parts/layout.tsx";
import { useAnswer, useDebounced } from "../../polling.ts";
import { v1 } from "../../request.ts";
import { auditTopic as topic, userName } from "../../session.ts";
import type { LogRecord } from "../../shapes.ts";

interface Event {
  readonly subject: string;
  readonly data: {
    readonly principal?: string;
    readonly subject?: string;
    readonly host?: string;
    readonly action?: string;
    readonly allowed?: boolean;
    readonly enforced?: boolean;
    readonly rule?: string;
    readonly details?: object;
    readonly count?: number;
  };
}

const views = {
  All: "",
  Denied: "data.allowed:false",
  Changes: "data.change:*",
  Logins: "subject:login",
};

export function AuditLog() {
  const where = `${param("show")} ${useDebounced(param("find"))}`.trim();
  const query = { before: param("after") || "latest", last: pageRows, where };
  const answer = useAnswer<{ records: LogRecord[]; cursor: string; more: boolean }>(
    v1(["topics", topic, "records"], query),
  );
  const { records = [], cursor = null, more = false } = answer.value ?? {};
  const rows = records.map((record) => ({ ...(JSON.parse(record.value!) as Event), ...record }));
  return (
    <>
      <div class="about">
        <div class="switch" role="group" aria-label="Events">
          {Object.entries(views).map(([title, show]) => (
            <button
              key={title}
              aria-pressed={show === param("show")}
              onClick={() => setParams({ show, after: null })}
            >
              {title}
            </button>
          ))}
        </div>
        <a class="button" href={`${href("topics", topic)}?where=${encodeURIComponent(where)}`}>
          Open as topic
        </a>
      </div>
      <Pending answer={answer} />
      <Table
        label="Audit log"
        columns={columns}
        rows={rows}
        keyOf={({ partition, offset }) => `${partition}/${offset}`}
      />
      {answer.value?.records.length === 0 && (
        <p class="empty">No such event{more && " on this page"}.</p>
      )}
      <Pager next={more ? cursor : null} />
    </>
  );
}

const columns: readonly Column<Event & LogRecord>[] = [
  {
    title: "Time",
    cell: (row) => (
      <a href={recordHref({ ...row, topic })}>
        <i class="wide">{dateTime(row.timestamp).slice(0, 11)}</i>
        {dateTime(row.timestamp).slice(11, 19)}
      </a>
    ),
  },
  {
    title: "Who",
    class: "name",
    cell: ({ data }) => (
      <>
        {userName(data.principal ?? "")}
        <em>{data.subject}</em>
      </>
    ),
  },
  {
    title: "What",
    class: "wraps",
    cell: ({ subject, data: { allowed, enforced, action, count = 1 } }) => (
      <>
        {allowed === false && (
          <span class="late">{enforced === false ? "would be denied" : "denied"} </span>
        )}
        {action} {subject} {count > 1 && <i>{count} times</i>}
      </>
    ),
  },
  {
    title: "Rule or details",
    class: "wide",
    cell: ({ data }) => <i>{data.rule ?? JSON.stringify(data.details)}</i>,
  },
  { title: "From", class: "wide", cell: ({ data }) => data.host },
];
