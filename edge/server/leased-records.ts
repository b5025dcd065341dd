// Leased records, which come one by one and not in their batches, decoded, filtered and shown as reads do it.

import { bytesOfLeased, type LeasedRecord, type Settlement } from "../../src/broker/shares.ts";
import type { Utf8Text } from "../../src/bytes/unicode.ts";
import { granted } from "../../src/errors.ts";
import type { Show } from "../../src/push/driver.ts";
import type { Form } from "../../src/push/subscription.ts";
import type { DecodedParts, RecordView } from "../../src/records/record-iterator.ts";
import type { World } from "../../src/world.ts";
import { decodeFirst, framedIn, type Decoding } from "./decode-ahead.ts";
import { filterOf } from "./record-filter.ts";
import { recordText, recordTextOrBytes, shownAs, type ShownAs } from "./record-text.ts";

type DecodedRecord = LeasedRecord & { readonly decoded?: DecodedParts };

type LeaseDecoding = Decoding & {
  readonly services: { readonly world: World };
  /** Before a long wait for a slow schema: gives up what other requests wait for. */
  readonly stepAside?: () => void;
};

/** Of one lease: its time runs meanwhile, and a schema may make much JSON of few bytes. */
const decodingMax = { ms: 1_000, chars: 1_048_576 } as const;

/** The first of the records, at least one; the others are handed back. Throws a Fault, and then hands back all. */
export async function decodeLeased(
  decoding: LeaseDecoding,
  groupId: string,
  records: readonly LeasedRecord[],
): Promise<readonly DecodedRecord[]> {
  const { world, broker } = decoding.services;
  const wanted = records.map((one) => ({ topic: one.topic, framed: framedIn(viewOf(one)) }));
  const stepAside = (): number => {
    decoding.stepAside?.();
    return bytesOfLeased(records);
  };
  const until = world.monotonic() + decodingMax.ms;
  const done: DecodedRecord[] = [];
  let chars = 0;
  try {
    while (done.length < records.length && chars < decodingMax.chars && world.monotonic() < until)
      for (const decoded of await decodeFirst(decoding, wanted.slice(done.length), stepAside)) {
        chars += (decoded.key?.json?.length ?? 0) + (decoded.value?.json?.length ?? 0);
        done.push({ ...records[done.length], decoded });
      }
  } catch (thrown) {
    await handBack(broker, groupId, records);
    throw thrown;
  }
  await handBack(broker, groupId, records.slice(done.length));
  return done;
}

type Leases = [Decoding["services"]["broker"], groupId: string, readonly LeasedRecord[]];

/** They come again at once, and this was no delivery. */
export const handBack = (...leases: Leases): Promise<void> => returning(leases, {})();

/** For an answer that may be broken off. They do not come again at once: their next answer would push out another one, and behind
 *  a slow link none would ever arrive. */
export function handingBack(...leases: Leases): () => void {
  const back = returning(leases, { waitsOutLease: true });
  return () => void back();
}

/** Keeps none of the records' bytes. */
function returning([broker, groupId, records]: Leases, how: { readonly waitsOutLease?: true }) {
  const settlements = records.map(({ lease }): Settlement => ({ lease, type: "return", ...how }));
  return async (): Promise<void> => {
    if (settlements.length > 0) await (await broker.shares()).settle({ groupId, settlements });
  };
}

/** With its topic, lease and deliveryCount, in pieces for encodeUtf8All(): a large value never becomes a string. */
export function leasedTexts(record: DecodedRecord, as: ShownAs): Utf8Text[] {
  const text = recordTextOrBytes(viewOf(record), record, as);
  const open = typeof text === "string" ? text.slice(0, -1) : text.fill(0x2c, -1);
  const comma = typeof text === "string" ? "," : "";
  return [open, `${comma}"lease":"${record.lease}","deliveryCount":${record.deliveryCount}}`];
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

function viewOf({ offset, timestamp, key, value, headers, decoded }: DecodedRecord): RecordView {
  return {
    offset,
    timestamp,
    key,
    value,
    keyLength: key?.length ?? -1,
    valueLength: value?.length ?? -1,
    headerCount: headers.length,
    headers: () => [...headers],
    decoded,
  };
}
