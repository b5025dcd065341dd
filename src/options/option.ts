// One row of the table of options (table.ts).

export interface Option {
  /** Without the dashes. */
  readonly flag: string;
  /** A letter that may stand for it, behind one dash. */
  readonly short?: string;
  /** null: there is no such variable, because the option is one command's, not the machine's. */
  readonly env: string | null;
  readonly kind: "text" | "integer" | "choice" | "flag" | "list" | "duration";
  /** As --help shows it; null: none, and the option may be absent. */
  readonly default: string | number | boolean | null;
  /** Inclusive; of integers, and of durations in ms. */
  readonly min?: number;
  readonly max?: number;
  /** Allowed values of a choice, and of a list's places. */
  readonly choices?: readonly string[];
  /** What a text, or each place of a list, must look like. */
  readonly form?: "address" | "addressOrOff" | "url" | "nodeUrl" | "host" | "origin" | "target";
  /** Never shown, and refused as a flag, which others can see. Its name with "-file" is an option too. */
  readonly secret?: true;
  /** A list whose places hold names: a nearer layer adds to the ones below instead of taking their place. */
  readonly layered?: true;
  /** What stands for the value in --help: DIR, HOST:PORT, MS. */
  readonly unit: string;
  /** One sentence for a person. */
  readonly why: string;
}

const unlessSaid = { env: null, kind: "text", default: null } as const;

/** An option as it is written down: without what most have in common. */
export type Row = Partial<Option> & Omit<Option, keyof typeof unlessSaid>;

export function withDefaults<const Rows extends Record<string, Row>>(rows: Rows) {
  const whole = Object.entries(rows).map(([name, row]) => [name, { ...unlessSaid, ...row }]);
  return Object.fromEntries(whole) as {
    readonly [Name in keyof Rows]: Rows[Name] & Omit<typeof unlessSaid, keyof Rows[Name]>;
  };
}

/** One command's option that takes any text and has no default. */
export const text = (flag: string, unit: string, why: string) => ({ flag, unit, why });

/** One command's option that takes no value. */
export const flag = (name: string, why: string) =>
  ({ flag: name, kind: "flag", default: false, unit: "", why }) as const;
