// Decimals between their text and Kafka's bytes: the unscaled integer in two's complement, big end first, as short as
// it can be.
//
// Promise: exact; nothing is rounded.

import { fromTwosComplement, toTwosComplement, withPoint } from "../bytes/decimal.ts";
import { DataError } from "./data.ts";

/** PostgreSQL's widest numeric has 147,455, of which 16,383 are behind the point. */
const [digitsMax, scaleMax] = [150_000, 16_383];
/** Zeros that an exponent or a scale may add, as PostgreSQL's declared scales do. The 8 bytes "1e149000" took 30 ms. */
const zerosMax = 1_000;

/** "12.5" at scale 2 is 1250n. Takes an exponent. Throws DataError for what is no number or would lose a digit. */
export function unscaledOf(text: string, scale: number): bigint {
  const parts = /^([-+]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:[eE]([-+]?\d+))?$/.exec(text);
  if (parts === null) throw new DataError(`Cannot read "${text.slice(0, 60)}" as a decimal`);
  if (!Number.isInteger(scale)) throw new DataError(`A decimal cannot have the scale ${scale}`);
  const [, sign, whole, fraction = "", exponent = "0"] = parts;
  const shift = scale - fraction.length + Number(exponent);
  const length = whole.length + fraction.length;
  if (Math.max(shift, -shift - length) > zerosMax)
    throw new DataError(`Cannot fill a decimal with more than ${zerosMax} zeros`);
  if (length > digitsMax)
    throw new DataError(`Cannot read a decimal of more than ${digitsMax} digits`);
  const digits = BigInt(sign + whole + fraction);
  if (shift === 0) return digits;
  if (shift > 0) return digits * 10n ** BigInt(shift);
  const unit = 10n ** BigInt(-shift);
  if (digits % unit === 0n) return digits / unit;
  throw new DataError(`Cannot write ${text.slice(0, 60)} as a decimal of scale ${scale}`);
}

/** 1250n at scale 2 is "12.50". Throws DataError for an absurd scale. */
export function decimalText(unscaled: bigint, scale: number): string {
  if (!Number.isInteger(scale) || scale < -zerosMax || scale > scaleMax)
    throw new DataError(
      `Cannot read a decimal: its scale must be within -${zerosMax} and ${scaleMax}, got ${scale}`,
    );
  return scale < 0 ? String(unscaled * 10n ** BigInt(-scale)) : withPoint(unscaled, scale);
}

/** Owned. Throws as unscaledOf(). */
export function decimalToBytes(text: string, scale: number): Uint8Array {
  return toTwosComplement(unscaledOf(text, scale));
}

export function decimalFromBytes(bytes: Uint8Array, scale: number): string {
  if (bytes.length === 0) throw new DataError("Cannot read a decimal of no bytes");
  if (2 * bytes.length > digitsMax)
    throw new DataError(`Cannot read a decimal of more than ${digitsMax} digits`);
  return decimalText(fromTwosComplement(bytes), scale);
}
