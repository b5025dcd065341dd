// The address bar is the console's state, so that every view can be shared, bookmarked and gone back from.
//
//   /console/topics/orders/3/18234?where=total>100&at=1767225600000&do=write
//
// Promise: an address opens a form at most (`do`); it changes nothing in the cluster.

import { computed, signal } from "@preact/signals";
import { prefix } from "./prefix.ts";

const root = `${prefix}/console/`;
const address = signal(new URL(location.href));
// Its link is relative, and a browser resolves it anew at each change of address.
const icon = document.querySelector<HTMLLinkElement>("link[rel=icon]");
icon?.setAttribute("href", icon.href);
addEventListener("popstate", () => (address.value = new URL(location.href)));

/** ["topics", "orders", "3", "18234"] */
export const path = computed(() =>
  address.value.pathname
    .slice(root.length)
    .split("/")
    .filter((part) => part !== "")
    .map(decoded),
);

/** A parameter of the query; "" when it is not there. */
export const param = (name: string): string => address.value.searchParams.get(name) ?? "";

/** null: the text is no whole number from 0 up. */
export const integerOf = (text = ""): number | null =>
  /^\d{1,15}$/.test(text) ? Number(text) : null;

export function href(...parts: readonly (string | number)[]): string {
  return root + parts.map((part) => encodeURIComponent(part)).join("/");
}

type Changes = Readonly<Record<string, string | number | null>>;

/** This address with other parameters; null and "" remove one. */
export function withParams(changes: Changes, pathname = address.value.pathname): string {
  const url = new URL(address.value);
  for (const [name, value] of Object.entries(changes)) {
    if (value === null || value === "") url.searchParams.delete(name);
    else url.searchParams.set(name, String(value));
  }
  return pathname + url.search;
}

export function go(to: string): void {
  history.pushState(null, "", to);
  address.value = new URL(location.href);
}

/** As go(), without a new step in the history. */
export function replace(to: string): void {
  history.replaceState(null, "", to);
  address.value = new URL(to, location.href);
}

export const setParams = (changes: Changes): void => replace(withParams(changes));

/** Links within the console change the page without loading it. */
export function followLink(event: MouseEvent): void {
  const link = (event.target as Element).closest("a");
  if (link === null || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  if (link.origin !== location.origin || !link.pathname.startsWith(root) || link.hash !== "")
    return;
  event.preventDefault();
  go(link.href);
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
