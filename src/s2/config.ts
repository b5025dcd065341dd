// Configurations of basins and streams, in S2's own shapes.

export interface StreamConfig {
  /** Kept and told, to no effect: every append is acknowledged once a majority has it on disk. */
  readonly storage_class: "standard" | "express";
  /** `age`: seconds since a record arrived. */
  readonly retention_policy: { readonly age: number } | { readonly infinite: object };
  readonly timestamping: Timestamping;
  /** 0: never. */
  readonly delete_on_empty: { readonly min_age_secs: number };
}

export interface Timestamping {
  readonly mode: "client-prefer" | "client-require" | "arrival";
  /** A record's timestamp may lie in the future. */
  readonly uncapped: boolean;
}

export interface BasinConfig {
  /** As far as it was given. */
  readonly default_stream_config?: object;
  readonly create_stream_on_append: boolean;
  readonly create_stream_on_read: boolean;
}

const basinDefaults: BasinConfig = { create_stream_on_append: false, create_stream_on_read: false };

const streamDefaults: StreamConfig = {
  storage_class: "express",
  retention_policy: { age: 7 * 24 * 3_600 },
  timestamping: { mode: "client-prefer", uncapped: false },
  delete_on_empty: { min_age_secs: 0 },
};

/** What was given, whose shape is checked, over the defaults. */
export const basinConfigOf = (given: object): BasinConfig =>
  patched(basinDefaults, patched({}, given)) as BasinConfig;

/** What was given, whose shape is checked, over the basin's defaults and S2's. */
export const streamConfigOf = (basin: BasinConfig, given: object): StreamConfig =>
  patched(
    patched(streamDefaults, basin.default_stream_config ?? {}),
    patched({}, given),
  ) as StreamConfig;

/** As RFC 7396 merges: null removes a member. A retention policy is replaced whole, for it is one of two. */
export function patched(before: object, patch: object): object {
  const members = new Map<string, unknown>(Object.entries(before));
  for (const [name, value] of Object.entries(patch) as [string, unknown][])
    if (value === null) members.delete(name);
    else if (typeof value !== "object" || name === "retention_policy") members.set(name, value);
    else members.set(name, patched(members.get(name) ?? {}, value));
  return Object.fromEntries(members);
}

/** The configs of a stream's topic. */
export function topicConfigsOf({ retention_policy: policy }: StreamConfig): Record<string, string> {
  return {
    "cleanup.policy": "delete",
    "retention.ms": "age" in policy ? String(1_000 * policy.age) : "-1",
    "retention.bytes": "-1",
    "message.timestamp.type": "CreateTime",
    // S2 counts 1 MiB with less for each record than a batch needs.
    "max.message.bytes": String(2 * 1_048_576),
  };
}
