// A token's right to some keys of a topic: reads get it as a filter beside their own, writes must carry such a key.
//
// Promise: keys are compared as bytes; a record without a key is nobody's. What such a caller may put into a request is
// listed here, so that a parameter that is added later is refused until somebody has thought about it.

import type { Right } from "../../src/authorize.ts";
import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { hasKey, rowsFor } from "../../src/security/rights.ts";
import { eventSourceFields } from "./event-source.ts";
import { wantsBatches } from "./record-batches.ts";
import { beginsWith, type RecordFilter, type WantedKey } from "./record-filter.ts";
import type { RecordInput } from "./record-json.ts";
import type { RouteContext } from "./route-context.ts";

type Call = Pick<RouteContext, "route" | "caller" | "topic" | "services">;

const parameters: ReadonlySet<string> = new Set(
  [
    ...Object.keys(eventSourceFields),
    "from last timestamp cursor before ticket",
    "key keyPrefix header where as decode fields isolation maxRecords maxBytes minBytes waitMs",
    "acks keyBase64 receipts each hub.challenge challenge",
  ].flatMap((names) => names.split(" ")),
);

export class KeyScope {
  readonly #rows: readonly Right[];
  readonly #keys: readonly WantedKey[];

  private constructor(rows: readonly Right[]) {
    this.#rows = rows;
    this.#keys = rows.map(({ key, keyPrefix }) => ({
      bytes: encodeUtf8(key ?? keyPrefix!),
      isPrefix: key === undefined,
    }));
  }

  /** null: the call is not limited by key. */
  static of({ route, caller: { narrowed }, topic, services }: Call): KeyScope | null {
    if (narrowed === null || route.byKey !== true) return null;
    const rows = rowsFor(narrowed, route.action, topic);
    // Also where auth is only observed: a page must not show other people's records meanwhile.
    if (rows.length === 0 && services.security.mode !== "on") return null;
    return rows.every(hasKey) ? new KeyScope(rows) : null;
  }

  /** What the request asks for beyond records by key; null: nothing. */
  refusedRequest(call: RouteContext): Refusal | null {
    if (wantsBatches(call)) return denial(call, "may not read record batches");
    if (call.query["as"] === "raw") return denial(call, "may not use as=raw");
    const other = Object.keys(call.query).find((name) => !parameters.has(name));
    return other === undefined ? null : denial(call, `may not use ${other}`);
  }

  /** The first record that may not be written, and why; null: there is none. */
  refusedRecord(
    call: RouteContext,
    records: readonly RecordInput[],
  ): { readonly index: number; readonly refusal: Refusal } | null {
    const index = records.findIndex(({ key, partition }) => partition >= 0 || !this.#has(key));
    if (index < 0) return null;
    const why = this.#has(records[index].key)
      ? "may not choose a partition"
      : "may write only records with such a key";
    const { code, detail } = denial(call, why);
    return {
      index,
      refusal: refuse(code, detail, { members: { errors: [{ index, code, detail }] } }),
    };
  }

  /** The key is looked at first: how long `where` takes must tell nothing of other people's records. */
  narrow(own: RecordFilter | null): RecordFilter {
    const keys = this.#rows.map(({ key, keyPrefix }) => ({ key, keyPrefix }));
    return {
      keys: this.#keys,
      text: JSON.stringify({ keys, own: own?.text }),
      // A cursor outlives the token that it was reached with.
      sum: own?.sum,
      passes: own?.passes ?? 1,
      matches: (record, partition) =>
        this.#has(record.key) && (own?.matches(record, partition) ?? true),
      checks: (record, partition) => [
        () => this.#has(record.key),
        ...(own?.checks(record, partition) ?? []),
      ],
    };
  }

  #has(key: Uint8Array | null): boolean {
    if (key === null) return false;
    for (const { bytes, isPrefix } of this.#keys)
      if ((isPrefix || key.length === bytes.length) && beginsWith(key, bytes)) return true;
    return false;
  }
}

function denial({ services, caller, route, topic }: Call, why: string): Refusal {
  // For the audit log: it has asked for more of the topic than its keys.
  services.security.authorize(caller, route.action, { type: "topic", name: topic });
  return refuse("topic_authorization_failed", `A token for some keys of ${topic} ${why}`);
}
