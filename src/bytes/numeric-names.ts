// Objects whose member names a caller chose.
//
// Why: engines keep members with numeric names in an array that reaches to the highest of them. So {"999":0} takes 8 KB, and
// thirteen chosen names, 124 bytes, take 1 MB (Bun 1.4). Promise: what is made here takes memory in proportion to its members.

type Members<T> = Record<string, T>;
type Reviver = (name: string, value: unknown, context?: { source: string }) => unknown;

const nine = 0x39;
const indexMax = 2 ** 32 - 2;
/** Up to the opening quote of a name of digits. Within a string that quote would be escaped. */
const numericName = /[{,]\s*"(?=(?:\d|\\u003\d){1,10}"\s*:)/g;
/** No well-formed name begins with half of a surrogate pair. */
const mark = "\udfff";
/** A caller can write the mark too. Taken from any name, it would let that member replace one that was checked. */
const markedName = /^\udfff\d{1,10}$/;

/** As `object[name] = value`, but "__proto__" is a name like any other. Not for an array, whose length it would change. */
export function setMember<T>(object: Members<T>, name: string, value: NoInfer<T>): void {
  // An object that has had so high an index keeps all of them in a hash table.
  if (name.charCodeAt(0) <= nine && !(indexMax in object)) {
    object[indexMax] = value;
    delete object[indexMax];
  }
  if (name !== "__proto__") object[name] = value;
  else
    Object.defineProperty(object, name, {
      value,
      enumerable: true,
      writable: true,
      configurable: true,
    });
}

/** As Object.fromEntries(). */
export function objectFrom<T>(entries: Iterable<readonly [string, T]>): Members<T> {
  const object: Members<T> = {};
  for (const [name, value] of entries) setMember(object, name, value);
  return object;
}

/** As JSON.parse(), for readers of known names: numeric ones are changed. */
export const parseKnownNames = (json: string): unknown => JSON.parse(marked(json));

/** parseKnownNames() of somebody's answer; what is no JSON object has no members. */
export function membersIn(json: string): Readonly<Members<unknown>> {
  try {
    return Object(parseKnownNames(json)) as Members<unknown>;
  } catch {
    return {};
  }
}

/** As JSON.parse(), but `revive` must not go by names. Throws RangeError for thousands of levels. */
export function parseAnyNames(json: string, revive?: Reviver): unknown {
  if (!hasNumericNames(json)) return JSON.parse(json, revive);
  const restore: Reviver = (name, value, context) =>
    revive ? revive(name, unmarked(value), context) : unmarked(value);
  return JSON.parse(marked(json), restore);
}

export const hasNumericNames = (json: string): boolean => json.search(numericName) >= 0;

const marked = (json: string): string => json.replaceAll(numericName, `$&${mark}`);

function unmarked(value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return objectFrom(
    Object.entries(value).map(([name, one]) => [markedName.test(name) ? name.slice(1) : name, one]),
  );
}
