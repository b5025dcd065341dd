// Leased records, which come one by one and not in their batches, filtered and shown as reads do it.

import type { LeasedRecord } from "../../src/broker/shares.ts";
import { granted } from "../../src/errors.ts";
import type { Show } from "../../src/push/driver.ts";
import type { Form } from "../../src/push/subscription.ts";
import type { RecordView } from "../../src/records/record-iterator.ts";
import { filterOf } from "./record-filter.ts";
import { recordText, shownAs, type ShownAs } from "./record-text.ts";

/** With its topic, lease and deliveryCount. */
export function leasedText(record: LeasedRecord, as: ShownAs): string {
  const text = recordText(viewOf(record), record, as);
  return `${text.slice(0, -1)},"lease":"${record.lease}","deliveryCount":${record.deliveryCount}}`;
}

/** For a subscription. Throws the Fault invalid_request. */
export function showOf({ filter: wanted = {}, ...form }: Form): Show {
  const { as } = granted(shownAs(form));
  const { key, keyPrefix, header, where } = wanted;
  const found = filterOf({ query: { key, keyPrefix, header, where }, keys: null });
  const filter = found && granted(found);
  return (record) => {
    const view = viewOf(record);
    return filter?.matches(view, record.partition) === false ? null : recordText(view, record, as);
  };
}

function viewOf({ offset, timestamp, key, value, headers }: LeasedRecord): RecordView {
  return {
    offset,
    timestamp,
    key,
    value,
    keyLength: key?.length ?? -1,
    valueLength: value?.length ?? -1,
    headerCount: headers.length,
    headers: () => [...headers],
    decoded: undefined,
  };
}
