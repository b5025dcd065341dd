// What the access pages are made of: a list that the node gives whole, shown a page at a time, and its forms.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { integerOf, param } from "../address.ts";
import { dateTime } from "../format.ts";
import { useAnswer } from "../polling.ts";
import { v1 } from "../request.ts";
import { may } from "../session.ts";
import type { List } from "../shapes.ts";
import { actionHref } from "./action-dialog.tsx";
import { Pager, pageRows, Pending, Table, type Column } from "./layout.tsx";
import { Icon } from "./marks.tsx";

interface AccessListProps<T> {
  readonly title: string;
  readonly about: string;
  /** Below /v1. */
  readonly list: string;
  readonly columns: readonly Column<T>[];
  readonly keyOf: (row: T) => string;
  /** The action on the cluster that changes need; default alter. */
  readonly needs?: string;
  readonly add: readonly [title: string, form: ComponentChildren];
  /** Forms about one row, by the titles of their links. */
  readonly actions: Readonly<Record<string, (row: T) => ComponentChildren>>;
}

export function AccessList<T>({
  title,
  about,
  list,
  columns,
  keyOf,
  needs = "alter",
  add,
  actions,
}: AccessListProps<T>) {
  const answer = useAnswer<List<T>>(v1([list]), 5_000);
  const { items = [] } = answer.value ?? {};
  const find = param("find").toLowerCase();
  const found = items.filter((row) =>
    [keyOf(row), ...Object.values(row as object).filter((one) => typeof one === "string")]
      .join(" ")
      .toLowerCase()
      .includes(find),
  );
  const first = integerOf(param("after")) ?? 0;
  const mayChange = may(needs, "cluster");
  const subject = items.find((row) => keyOf(row) === param("on"));
  const form = new Map(Object.entries(actions)).get(param("do"));
  const links: Column<T> = {
    title: "Actions",
    class: "number actions",
    cell: (row) =>
      Object.keys(actions).map((name) => (
        <a key={name} class="quiet" href={actionHref(name, keyOf(row))}>
          {name}
        </a>
      )),
  };
  return (
    <>
      <div class="about">
        <p>{about}</p>
        {mayChange && (
          <a class="button primary" href={actionHref("add")}>
            <Icon name="plus" /> {add[0]}
          </a>
        )}
      </div>
      <Pending answer={answer} />
      <Table
        label={title}
        columns={mayChange ? [...columns, links] : columns}
        rows={found.slice(first, first + pageRows)}
        keyOf={keyOf}
      />
      {answer.value !== null && found.length === 0 && (
        <p class="empty">{items.length === 0 ? "There are none yet." : "Nothing matches."}</p>
      )}
      <Pager next={found.length > first + pageRows ? String(first + pageRows) : null} />
      {mayChange && (param("do") === "add" ? add[1] : subject && form?.(subject))}
    </>
  );
}

/** The texts of a form, and the props that bind a Field to one of them. */
export function useFields<Name extends string>(initial: Readonly<Record<Name, string>>) {
  const [values, setValues] = useState(initial);
  const bind = (name: Name) => ({
    value: values[name],
    set: (text: string) => setValues((old) => ({ ...old, [name]: text })),
  });
  return [values, bind] as const;
}

interface Changed {
  readonly unheard?: readonly number[];
  readonly key?: string;
  readonly password?: string;
}

/** An ActionDialog's `done`: names the nodes that lag, and shows a secret that the node has made. */
export const changed =
  (text: string) =>
  ({ unheard = [], key, password }: Changed) => ({
    text: unheard.length === 0 ? text : `${text} Not confirmed yet by node ${unheard.join(", ")}.`,
    secret: key ?? password,
  });

/** "2026-12-17 14:03" */
export const minuteOf = (at: number): string => dateTime(at).slice(0, 16);
