// SCRAM (RFC 5802, RFC 7677), the server's side: what is stored of a password, and the two rounds of a login.
//
//   client first   n,,n=user,r=NONCE                 server first   r=NONCE+OURS,s=SALT,i=4096
//   client final   c=biws,r=NONCE+OURS,p=PROOF       server final   v=SIGNATURE
//
// Promise: a login costs two HMACs and a hash; only who has the password itself runs PBKDF2, in the thread pool. As in Kafka,
// there is no channel binding, and passwords are taken as UTF-8 without SASLprep. Left to others: who the users are.

import { Buffer } from "node:buffer";
import { createHash, createHmac, pbkdf2, timingSafeEqual } from "node:crypto";
import { promisify } from "node:util";

/** Kafka numbers them from 1, in this order. */
export const scramMechanisms = ["SCRAM-SHA-256", "SCRAM-SHA-512"] as const;
export type ScramMechanism = (typeof scramMechanisms)[number];

export const scramHashes = {
  "SCRAM-SHA-256": { name: "sha256", bytes: 32 },
  "SCRAM-SHA-512": { name: "sha512", bytes: 64 },
} as const;

/** Kafka's bounds; the lower one is the default of its tools, and ours. */
export const scramIterations = { min: 4_096, max: 16_384 } as const;

/** How a password is stretched. */
export interface ScramParameters {
  readonly mechanism: ScramMechanism;
  /** Base64. */
  readonly salt: string;
  readonly iterations: number;
}

/** Enough to check a login, not to make one. The keys are base64. */
export interface ScramCredential extends ScramParameters {
  readonly storedKey: string;
  readonly serverKey: string;
}

/** About 2 ms for 4,096 iterations, off this thread. */
export function saltPassword(password: string, how: ScramParameters): Promise<Uint8Array> {
  const { name, bytes } = scramHashes[how.mechanism];
  return promisify(pbkdf2)(password, fromBase64(how.salt), how.iterations, bytes, name);
}

export function credentialOf(saltedPassword: Uint8Array, how: ScramParameters): ScramCredential {
  const { mechanism, salt, iterations } = how;
  const storedKey = hash(mechanism, hmac(mechanism, saltedPassword, "Client Key"));
  const serverKey = hmac(mechanism, saltedPassword, "Server Key").toString("base64");
  return { mechanism, salt, iterations, storedKey: storedKey.toString("base64"), serverKey };
}

/** Of at least 17 random bytes. In the form of Kafka's tools (130 bits in base 36), so that a salt does not tell whether they
 *  made it, we did, or it is a decoy's. */
export function saltOf(random: Uint8Array): string {
  const bits = BigInt(`0x${random.subarray(0, 17).toHex()}`) >> 6n;
  return Buffer.from(bits.toString(36)).toString("base64");
}

/** For a user who does not exist: no password fits it, and its salt is the same at every node that has `secret`. */
export function decoyCredential(
  user: string,
  mechanism: ScramMechanism,
  secret: string,
): ScramCredential {
  const salt = saltOf(hmac(mechanism, secret, `scram decoy ${user}`));
  const key = Buffer.alloc(scramHashes[mechanism].bytes).toString("base64");
  return { mechanism, salt, iterations: scramIterations.min, storedKey: key, serverKey: key };
}

/** Costs one saltPassword(). */
export async function isPasswordOf(stored: ScramCredential, password: string): Promise<boolean> {
  const { storedKey } = credentialOf(await saltPassword(password, stored), stored);
  return timingSafeEqual(fromBase64(storedKey), fromBase64(stored.storedKey));
}

export interface ClientFirst {
  readonly user: string;
  readonly nonce: string;
  /** `user` is the id of a delegation token (KIP-48). */
  readonly isToken: boolean;
  /** The message's two parts, as they came. */
  readonly gs2Header: string;
  readonly bare: string;
}

const clientFirst = /^([ny],(?:a=([^,]+))?,)(n=([^,]+),r=([!-+\--~]+)((?:,[a-zA-Z]+=[^,]+)*))$/;
const clientFinal = /^(c=([^,]+),r=([^,]+)(?:,[a-zA-Z]+=[^,]+)*),p=([A-Za-z0-9+/]+={0,2})$/;

/** null: malformed, or it asks for channel binding or to act as another user. */
export function parseClientFirst(message: string): ClientFirst | null {
  const parts = clientFirst.exec(message);
  if (parts === null) return null;
  const [, gs2Header, actsAs, bare, name, nonce, extensions] = parts;
  if ((actsAs ?? name) !== name || /=(?!2C|3D)/.test(name)) return null;
  const user = name.replaceAll("=2C", ",").replaceAll("=3D", "=");
  const isToken = extensions.split(",").includes("tokenauth=true");
  return { user, nonce, isToken, gs2Header, bare };
}

/** A login between its two rounds. */
export interface ScramExchange {
  readonly first: ClientFirst;
  readonly credential: ScramCredential;
  /** Random and printable, without a comma. */
  readonly serverNonce: string;
}

export function serverFirst({ first, credential, serverNonce }: ScramExchange): string {
  return `r=${first.nonce}${serverNonce},s=${credential.salt},i=${credential.iterations}`;
}

/** The answer to the client's final message; null: it does not prove the password. */
export function serverFinal(exchange: ScramExchange, message: string): string | null {
  const { first, credential, serverNonce } = exchange;
  const { mechanism } = credential;
  const parts = clientFinal.exec(message);
  if (parts === null) return null;
  const [, withoutProof, binding, nonce, proofText] = parts;
  if (binding !== Buffer.from(first.gs2Header).toString("base64")) return null;
  // CVE-2024-56128 was the lack of this check. librdkafka before 2.6.1 sends its own nonce twice.
  const wanted = first.nonce + serverNonce;
  if (nonce !== wanted && nonce !== first.nonce + wanted) return null;
  const signed = `${first.bare},${serverFirst(exchange)},${withoutProof}`;
  const storedKey = fromBase64(credential.storedKey);
  const signature = hmac(mechanism, storedKey, signed);
  const clientKey = fromBase64(proofText).map((byte, at) => byte ^ signature[at]);
  if (!timingSafeEqual(hash(mechanism, clientKey), storedKey)) return null;
  return `v=${hmac(mechanism, fromBase64(credential.serverKey), signed).toString("base64")}`;
}

const fromBase64 = (text: string): Buffer => Buffer.from(text, "base64");

function hmac(mechanism: ScramMechanism, key: Uint8Array | string, text: string): Buffer {
  return createHmac(scramHashes[mechanism].name, key).update(text).digest();
}

function hash(mechanism: ScramMechanism, bytes: Uint8Array): Buffer {
  return createHash(scramHashes[mechanism].name).update(bytes).digest();
}
