// The unscaled integer of a decimal, as Avro, Confluent's Protobuf and Kafka Connect all store it, and as digits.
//
// Left to others: bounds on length and scale, since each format has its own.

/** 1250n at scale 2 is "12.50". `scale`: from 0. */
export function withPoint(unscaled: bigint, scale: number): string {
  if (scale === 0) return String(unscaled);
  const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, "0");
  return `${unscaled < 0n ? "-" : ""}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

/** The number times 10^scale; null unless that is an integer. */
export function scaled(text: string, scale: number): bigint | null {
  const parts = /^(-?\d{1,1000})(?:\.(\d{1,1000}))?(?:e([+-]?\d{1,3}))?$/i.exec(text);
  if (parts === null) return null;
  const [digits, fraction] = [BigInt(parts[1] + (parts.at(2) ?? "")), parts.at(2) ?? ""];
  const shift = BigInt(scale + Number(parts.at(3) ?? 0) - fraction.length);
  if (shift >= 0n) return digits * 10n ** shift;
  return digits % 10n ** -shift === 0n ? digits / 10n ** -shift : null;
}

/** Two's complement, big end first, as short as it can be from `bytesMin` on. Owned. */
export function toTwosComplement(value: bigint, bytesMin = 1): Uint8Array {
  const magnitude = (value < 0n ? ~value : value).toString(16);
  const hasSignBit = magnitude.length % 2 === 1 || magnitude[0] < "8";
  const length = Math.max(bytesMin, Math.ceil(magnitude.length / 2) + (hasSignBit ? 0 : 1));
  const hex = BigInt.asUintN(8 * length, value).toString(16);
  return Uint8Array.fromHex(hex.padStart(2 * length, "0"));
}

/** No bytes are 0n. */
export function fromTwosComplement(bytes: Uint8Array): bigint {
  return BigInt.asIntN(8 * bytes.length, BigInt(`0x0${bytes.toHex()}`));
}

/** To print a bigint of millions of digits takes longer than a task may be busy. */
export const digitsMax = 10_000;
