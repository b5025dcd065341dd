// Decimal numbers compared digit by digit: 9007199254740993 is more than 9007199254740992, and 1.50 is 15e-1.

/** sign × 0.digits × 10^exponent; digits neither begin nor end with 0. */
export interface Decimal {
  readonly sign: -1 | 0 | 1;
  readonly digits: string;
  readonly exponent: number;
}

const jsonNumber = /^(-?)(0|[1-9]\d{0,399})(?:\.(\d{1,400}))?(?:[eE]([+-]?\d{1,9}))?$/;

/** A number as JSON writes it, of up to 400 digits on either side of the point; else null. */
export function parseDecimal(text: string): Decimal | null {
  const found = jsonNumber.exec(text);
  if (found === null) return null;
  const [, minus, whole, fraction = "", power = "0"] = found;
  const all = whole + fraction;
  let [start, end] = [0, all.length];
  while (all[start] === "0") start += 1;
  if (start === end) return { sign: 0, digits: "", exponent: 0 };
  while (all[end - 1] === "0") end -= 1;
  const exponent = whole.length - start + Number(power);
  return { sign: minus === "" ? 1 : -1, digits: all.slice(start, end), exponent };
}

/** Below 0: a is less; 0: they are equal. */
export function compareDecimals(a: Decimal, b: Decimal): number {
  if (a.sign !== b.sign) return a.sign - b.sign;
  if (a.exponent !== b.exponent) return a.sign * (a.exponent - b.exponent);
  if (a.digits === b.digits) return 0;
  return a.digits < b.digits ? -a.sign : a.sign;
}
