// The configs of share groups under Kafka's names, and what they say.
//
// Two defaults are not Kafka's: aborted records are not delivered, and a dead letter carries its record.

import { refuse, type Refusal } from "../../errors.ts";

export interface ShareConfigs {
  readonly sessionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  readonly leaseMs: number;
  readonly deliveryLimit: number;
  /** Records of one partition that may be begun and not done. */
  readonly slotsMax: number;
  /** Where the group begins a topic: at an end of it, or so many ms ago. Left out: it was not set. */
  readonly from?: "earliest" | "latest" | number;
  readonly isolation: "committed" | "uncommitted";
  readonly mayRenew: boolean;
  /** Empty: none. */
  readonly deadLetterTopic: string;
  readonly copiesRecord: boolean;
}

interface Row<T> {
  readonly name: string;
  readonly type: "int" | "string" | "boolean";
  readonly default: string;
  /** What a value must be, for a person. */
  readonly wanted: string;
  /** null: it is no such value. */
  readonly read: (text: string) => T | null;
}

function integer(name: string, byDefault: number, [min, max]: [number, number]): Row<number> {
  const read = (text: string): number | null =>
    /^\d{1,10}$/.test(text) && min <= Number(text) && Number(text) <= max ? Number(text) : null;
  const wanted = `an integer from ${min} to ${max}`;
  return { name, type: "int", default: String(byDefault), wanted, read };
}

/** The first is the default. */
function choice<const T>(name: string, values: Readonly<Record<string, T>>): Row<T> {
  const names = Object.keys(values);
  return {
    name,
    type: names.includes("true") ? "boolean" : "string",
    default: names[0],
    wanted: names.join(" or "),
    read: (text) => (names.includes(text) ? values[text] : null),
  };
}

export const deadLetterConfig = "errors.deadletterqueue.topic.name";
export const startConfig = "share.auto.offset.reset";

const rows: { readonly [K in keyof ShareConfigs]-?: Row<ShareConfigs[K]> } = {
  sessionTimeoutMs: integer("share.session.timeout.ms", 45_000, [6_000, 1_800_000]),
  heartbeatIntervalMs: integer("share.heartbeat.interval.ms", 5_000, [500, 60_000]),
  leaseMs: integer("share.record.lock.duration.ms", 30_000, [100, 12 * 3_600_000]),
  deliveryLimit: integer("share.delivery.count.limit", 5, [1, 1_000]),
  slotsMax: integer("share.partition.max.record.locks", 2_000, [1, 10_000]),
  from: {
    name: startConfig,
    type: "string",
    default: "latest",
    wanted: "earliest, latest or by_duration:PnDTnHnMnS",
    read: (text) => (text === "earliest" || text === "latest" ? text : durationMs(text)),
  },
  isolation: choice("share.isolation.level", {
    read_committed: "committed",
    read_uncommitted: "uncommitted",
  }),
  mayRenew: choice("share.renew.acknowledge.enable", { true: true, false: false }),
  deadLetterTopic: {
    name: deadLetterConfig,
    type: "string",
    default: "",
    wanted: "empty, or a topic's name that does not begin with __",
    read: (text) => (/^(?!__|\.\.?$)[\w.-]{0,249}$/.test(text) ? text : null),
  },
  copiesRecord: choice("errors.deadletterqueue.copy.record.enable", { true: true, false: false }),
};

export const shareConfigRows: readonly Row<unknown>[] = Object.values(rows);

/** `own`: what was set for the group, and checked then. */
export function shareConfigsOf(
  own: readonly { readonly name: string; readonly value: string }[] = [],
): ShareConfigs {
  const read = Object.entries(rows).flatMap(([field, row]) => {
    const value = own.find(({ name }) => name === row.name)?.value;
    // Its default is Kafka's consumers' alone.
    if (value === undefined && field === "from") return [];
    return [[field, row.read(value ?? row.default) ?? row.read(row.default)]];
  });
  return Object.fromEntries(read) as ShareConfigs;
}

/** Whether the change may bring records into a topic for dead letters: who makes it must be allowed to read them. */
export function makesCopies({
  name,
  value,
}: {
  readonly name: string;
  readonly value: string | null;
}): boolean {
  if (name === deadLetterConfig) return Boolean(value);
  return name === rows.copiesRecord.name && value?.toLowerCase() !== "false";
}

/** As it is stored, which older nodes read too. Kafka takes booleans and durations in any case, but no other words. */
export function spelled({ name, type }: Row<unknown>, value: string): string {
  if (type === "boolean") return value.toLowerCase();
  return name === startConfig
    ? value.replace(/(?<=^by_duration:).*/, (text) => text.toUpperCase())
    : value;
}

export function refuseShareConfig(row: Row<unknown>, value: string | null): Refusal | null {
  if (value === null || row.read(spelled(row, value)) !== null) return null;
  return refuse("invalid_config", `${row.name} must be ${row.wanted}, got ${value}`);
}

/** Of "by_duration:" and a duration of ISO 8601 (KIP-1106). */
function durationMs(text: string): number | null {
  const form =
    /^by_duration:P(?!$)(?:(\d{1,6})D)?(?:T(?!$)(?:(\d{1,7})H)?(?:(\d{1,9})M)?(?:(\d{1,10}(?:\.\d{1,9})?)S)?)?$/;
  const found = form.exec(text);
  if (found === null) return null;
  const [, days = 0, hours = 0, minutes = 0, seconds = 0] = found;
  const allMinutes = (Number(days) * 24 + Number(hours)) * 60 + Number(minutes);
  return Math.round((allMinutes * 60 + Number(seconds)) * 1_000);
}
