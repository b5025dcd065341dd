// What every page is made of: heading, figures, tables in pages, and what stands there while an answer is missing.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { href, param, setParams, withParams } from "../address.ts";
import { behindMs, lateMs } from "../diagnosis.ts";
import { count, duration, exact, plural } from "../format.ts";
import type { Answer } from "../polling.ts";
import { Icon, type IconName } from "./marks.tsx";

export interface Parent {
  readonly children?: ComponentChildren;
}

/** Rows of a table on one page. */
export const pageRows = 50;

export function Missing({ title, children }: Parent & { readonly title: string }) {
  return (
    <div class="page">
      <h1>{title}</h1>
      <p class="empty">{children}</p>
    </div>
  );
}

export const NotAllowed = ({ children }: Parent) => (
  <>
    {children} Ask an administrator of this cluster.
    <br />
    <a class="link" href={href("access")}>
      See your rights
    </a>
  </>
);

export function Breadcrumb({ section, name }: { readonly section: string; readonly name: string }) {
  return (
    <h1>
      <a href={href(section.toLowerCase())}>{section}</a> <span>/</span> {name}
    </h1>
  );
}

/** "6 partitions" */
export function Fact({
  n,
  of,
  prefix,
}: {
  readonly n: number;
  readonly of: string;
  readonly prefix?: string;
}) {
  return (
    <span>
      {prefix}
      <b>{count(n)}</b> {plural(n, of)}
    </span>
  );
}

export function Figure({ title, children }: Parent & { readonly title: string }) {
  return (
    <div>
      <dt>{title}</dt>
      <dd>{children}</dd>
    </div>
  );
}

/** Why an answer is missing or old. A node that is gone has the banner. */
export function Pending({ answer: { value, problem } }: { readonly answer: Answer<unknown> }) {
  if (problem === null || problem.code === "unreachable")
    return value === null ? <p class="empty">Loading</p> : null;
  return (
    <p class="problem" role="alert">
      {problem.message}
    </p>
  );
}

export interface Column<T> {
  readonly title: string;
  readonly cell: (row: T) => ComponentChildren;
  /** "number": to the right. "wide": not on a phone. */
  readonly class?: string;
  /** The reader may sort by it, largest first. */
  readonly rank?: (row: T) => number;
}

interface TableProps<T> {
  readonly label: string;
  readonly columns: readonly Column<T>[];
  readonly rows: readonly T[];
  readonly keyOf: (row: T) => string | number;
  readonly onPoint?: (row: T | null) => void;
}

export function Table<T>({ label, columns, rows, keyOf, onPoint }: TableProps<T>) {
  const sorted = columns.find(({ title, rank }) => rank !== undefined && title === param("sort"));
  const rank = sorted?.rank ?? (() => 0);
  if (rows.length === 0) return null;
  return (
    <table class="list" aria-label={label}>
      <thead>
        <tr>
          {columns.map((column) => (
            <th
              key={column.title}
              class={column.class}
              aria-sort={column === sorted ? "descending" : undefined}
            >
              {column.rank === undefined ? (
                column.title
              ) : (
                <button
                  onClick={() => setParams({ sort: column === sorted ? null : column.title })}
                >
                  {column.title}
                </button>
              )}
            </th>
          ))}
        </tr>
      </thead>
      <tbody onPointerLeave={() => onPoint?.(null)}>
        {rows
          .toSorted((a, b) => rank(b) - rank(a))
          .map((row) => (
            <tr key={keyOf(row)} onPointerEnter={() => onPoint?.(row)}>
              {columns.map((column) => (
                <td key={column.title} class={column.class}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
      </tbody>
    </table>
  );
}

/** The page is the parameter `after`. Nothing where one page holds all. */
export function Pager({
  next = null,
  children,
}: Parent & { readonly next: string | null | undefined }) {
  const isFirst = param("after") === "";
  if (isFirst && next === null) return null;
  return (
    <nav
      class="pager"
      aria-label="Pages"
      onClick={() => document.querySelector(".page")?.scrollTo(0, 0)}
    >
      <span>{children}</span>
      {!isFirst && (
        <a class="button" href={withParams({ after: null })}>
          First page
        </a>
      )}
      {next !== null && (
        <a class="button" href={withParams({ after: next })}>
          Next page
        </a>
      )}
    </nav>
  );
}

export function Find({ label }: { readonly label: string }) {
  return (
    <input
      class="find"
      type="search"
      placeholder={label}
      aria-label={label}
      value={param("find")}
      onInput={(event) => setParams({ find: event.currentTarget.value, after: null })}
    />
  );
}

export function Lag({ ms = null }: { readonly ms: number | null | undefined }) {
  if (ms === null) return <i>not known</i>;
  return (
    <span class={ms >= lateMs ? "lag late" : "lag"}>{ms < behindMs ? "live" : duration(ms)}</span>
  );
}

export interface RecordPlace {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

/** The record, open beside those before it. */
export const recordHref = ({ topic, partition, offset }: RecordPlace): string =>
  `${href("topics", topic, partition, offset)}?partition=${partition}&offset=${offset}`;

export const OffsetLink = (place: RecordPlace) => (
  <a href={recordHref(place)}>{exact(place.offset)}</a>
);

export function Copy({
  icon = "copy",
  text,
  children,
}: Parent & { readonly icon?: IconName; readonly text: string }) {
  const [isDone, setDone] = useState(false);
  const copy = (): void => {
    const put = (event: ClipboardEvent): void => {
      event.preventDefault();
      event.clipboardData?.setData("text/plain", text);
    };
    // navigator.clipboard is missing over plain HTTP beyond localhost.
    document.addEventListener("copy", put);
    if (document.execCommand("copy")) setDone(true);
    else void navigator.clipboard?.writeText(text).then(() => setDone(true));
    document.removeEventListener("copy", put);
    setTimeout(() => setDone(false), 1_200);
  };
  return (
    <button type="button" class="quiet" onClick={copy}>
      <Icon name={icon} /> {isDone ? "Copied" : children}
    </button>
  );
}
