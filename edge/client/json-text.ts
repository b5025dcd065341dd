// A program's value as JSON text, from which nothing is missing.
//
// Promise: what JSON.stringify would write as {} or null, or leave out (a Map, an Error, NaN, a promise that nobody
// awaited), is refused by its place. Two things pass as JSON has them: a member that is undefined is no member, and an
// object with toJSON() says itself what it is. Costs about as much as JSON.stringify itself.

import { isDate, isError } from "./built-ins.ts";

/** `fail` is told what is wrong and where, beginning with `name`. */
export function jsonText(value: unknown, name: string, fail: Place["fail"]): string {
  checkValue(value, { path: [name], within: [], fail });
  return JSON.stringify(value);
}

interface Place {
  /** Names and indexes that lead to the value. */
  readonly path: (string | number)[];
  /** The objects around it. */
  readonly within: object[];
  readonly fail: (why: string) => never;
}

function checkValue(value: unknown, place: Place): void {
  switch (typeof value) {
    case "string":
    case "boolean":
      return;
    case "number":
      if (!Number.isFinite(value)) refuse(String(value), place);
      return;
    case "object":
      if (value !== null) checkObject(value, place);
      return;
    case "bigint":
      // Many programs give it one.
      if (!("toJSON" in BigInt.prototype)) refuse(`${value}n`, place);
      return;
    default:
      refuse(value === undefined ? "undefined" : `a ${typeof value}`, place);
  }
}

function checkObject(value: object, place: Place): void {
  const { path, within } = place;
  if ("toJSON" in value && typeof value.toJSON === "function") {
    if (isDate(value) && Number.isNaN(value.getTime())) refuse("an invalid Date", place);
    return;
  }
  if (within.includes(value)) refuse("an object that holds itself", place);
  within.push(value);
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      path.push(i);
      checkValue(value[i], place);
      path.pop();
    }
  } else {
    const names = Object.keys(value);
    if (isOpaque(value, names.length)) refuse(kindOf(value) || "an object", place);
    for (const name of names) {
      const member = (value as Readonly<Record<string, unknown>>)[name];
      if (member === undefined) continue;
      path.push(name);
      checkValue(member, place);
      path.pop();
    }
  }
  within.pop();
}

/** What it holds is not in its members. */
function isOpaque(value: object, members: number): boolean {
  if (kindOf(value) === "Object") return false;
  if (isError(value) || ArrayBuffer.isView(value)) return true;
  // A boxed number is one.
  return members === 0 && typeof value.valueOf() === "object";
}

/** The name of its class; by name, since an iframe or a vm has an Object of its own. Fastify's queries have a prototype and no class. */
function kindOf(value: object): string {
  const prototype = Object.getPrototypeOf(value) as { constructor?: { name: string } } | null;
  return prototype?.constructor?.name ?? "Object";
}

function refuse(found: string, { path, fail }: Place): never {
  const at = path.map((name) => (typeof name === "number" ? `[${name}]` : `.${name}`)).join("");
  return fail(`${at.slice(1)} must be JSON, got ${found}`);
}
