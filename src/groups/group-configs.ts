// Configs of single groups, under Kafka's names: what is left out is as in settings.ts.

import { refuse, type Refusal } from "../errors.ts";
import { noRoomFor } from "./bounds.ts";
import { configsState } from "./group-state.ts";
import type { AnswerOf, RequestOf } from "./requests.ts";
import type { GroupSettings } from "./settings.ts";
import { refuseShareConfig, shareConfigRows, spelled } from "./share/share-configs.ts";
import { configsBytes } from "./sizes.ts";
import type { Turn } from "./turn.ts";

interface ConfigRow {
  readonly name: string;
  readonly setting: keyof GroupSettings;
  readonly min: number;
  readonly max: number;
}

const rows: readonly ConfigRow[] = [
  {
    name: "consumer.session.timeout.ms",
    setting: "consumerSessionTimeoutMs",
    min: 6_000,
    max: 1_800_000,
  },
  {
    name: "consumer.heartbeat.interval.ms",
    setting: "consumerHeartbeatIntervalMs",
    min: 500,
    max: 60_000,
  },
  {
    name: "consumer.assignment.interval.ms",
    setting: "assignmentIntervalMs",
    min: 0,
    max: 60_000,
  },
];

/** The numbers by which this group lives. */
export function settingsOf({ settings, states }: Turn, groupId: string): GroupSettings {
  const own = configsState(states, groupId);
  if (own === undefined) return settings;
  const changed = rows.flatMap(({ name, setting }) => {
    const value = own.configs.find((one) => one.name === name)?.value;
    return value === undefined ? [] : [[setting, Number(value)] as const];
  });
  return { ...settings, ...Object.fromEntries(changed) };
}

export function describeConfigs(
  { settings, states }: Turn,
  { groupId }: RequestOf<"describeConfigs">,
): AnswerOf<"describeConfigs"> {
  const own = configsState(states, groupId)?.configs ?? [];
  const all = [
    ...rows.map(({ name, setting }) => ({ name, default: String(settings[setting]) })),
    ...shareConfigRows.map((row) => ({ name: row.name, default: row.default, type: row.type })),
  ];
  const configs = all.map((row) => {
    const value = own.find((one) => one.name === row.name)?.value ?? null;
    return { ...row, value: value ?? row.default, isOwn: value !== null };
  });
  return { ok: true, configs };
}

export function alterConfigs(
  turn: Turn,
  { groupId, changes, validateOnly }: RequestOf<"alterConfigs">,
): AnswerOf<"alterConfigs"> {
  for (const { name, value } of changes) {
    const refusal = refusalOf(name, value);
    if (refusal !== null) return refusal;
  }
  if (validateOnly) return { ok: true };
  const kept = configsState(turn.states, groupId)?.configs ?? [];
  const changed = new Map(changes.map(({ name, value }) => [name, value]));
  const configs = [
    ...kept.filter(({ name }) => !changed.has(name)),
    ...Array.from(changed).flatMap(([name, value]) =>
      value === null ? [] : [{ name, value: storedAs(name, value) }],
    ),
  ];
  const refusal = noRoomFor(turn, configsBytes(configs) - configsBytes(kept), "offsets");
  if (refusal !== null) return refusal;
  const value = configs.length === 0 ? null : { configs };
  turn.write([{ type: "groupConfigs", key: { groupId }, value }]);
  return { ok: true };
}

const shareRow = (name: string) => shareConfigRows.find((one) => one.name === name);

function storedAs(name: string, value: string): string {
  const row = shareRow(name);
  return row === undefined ? String(Number(value)) : spelled(row, value);
}

function refusalOf(name: string, value: string | null): Refusal | null {
  const ofShares = shareRow(name);
  if (ofShares !== undefined) return refuseShareConfig(ofShares, value);
  const row = rows.find((one) => one.name === name);
  if (row === undefined) return refuse("invalid_config", `Groups have no config ${name}`);
  const number = value === null ? row.min : Number(value);
  if (Number.isInteger(number) && row.min <= number && number <= row.max) return null;
  const detail = `${name} must be an integer from ${row.min} to ${row.max}, got ${value}`;
  return refuse("invalid_config", detail);
}
