// Spans of time as people write them.

const msOfUnit = { ms: 1, s: 1_000, min: 60_000, h: 3_600_000, d: 86_400_000 } as const;

/** Milliseconds, or a text such as "500 ms", "30 s", "5 min", "1.5 h", "7 d". */
export type Duration = number | `${number} ${keyof typeof msOfUnit}`;

/** Whole milliseconds, from 0. Throws RangeError, which names the option as `what`. */
export function msOf(duration: Duration, what: string): number {
  const [, count, unit] = /^(\d+(?:\.\d+)?) ?(ms|s|min|h|d)$/.exec(String(duration)) ?? [];
  const ms =
    typeof duration === "number"
      ? duration
      : Math.round(Number(count) * msOfUnit[unit as keyof typeof msOfUnit]);
  if (Number.isSafeInteger(ms) && ms >= 0) return ms;
  throw new RangeError(
    `${what} must be whole milliseconds or a text such as "30 s", "5 min", "1 h" or "7 d", got ${JSON.stringify(duration)}`,
  );
}
