// Trusting an authority that the system does not know: by its file, or by its fingerprint.
//
// Promise: the only request that goes out unverified asks for the authority's certificate and carries no credential.

import { X509Certificate } from "node:crypto";
import { get } from "node:https";
import type { Fetch } from "../../edge/client/client.ts";
import { directly } from "../../edge/client/environment.ts";
import { Fault } from "../errors.ts";
import { boundInterim } from "../interim-answers.ts";
import { systemWorld, type World } from "../world.ts";
import { readPem } from "./certificate-files.ts";
import { fingerprintOf } from "./certificate.ts";

const answerCharsMax = 16_384;
const answerMsMax = 10_000;

/** A fetch that trusts only `authority`: a PEM text, a PEM file's path, or "sha256:HEX". Throws Fault invalid_config for a bad file.
 *  Deno's cannot be told to forget the public authorities; Node's takes none but by NODE_EXTRA_CA_CERTS. */
export function fetchTrusting(authority: string): Fetch {
  let trust = authority.startsWith("sha256:") ? null : fetchOptions(readAuthority(authority));
  return async (url, init) => {
    const { protocol, origin } = new URL(url);
    if (protocol === "https:") trust ??= fetchOptions(await fetchAuthority(origin, authority));
    return await fetch(url, directly(url, { ...init, ...trust }));
  };
}

function readAuthority(file: string): string {
  if (file.startsWith("-----BEGIN")) return file;
  const pem = readPem(file);
  if (firstCertificate(pem) !== null) return pem;
  throw new Fault("invalid_config", `${file} holds no certificate. See: rivulet cluster ca --help`);
}

function fetchOptions(ca: string): object {
  const { Deno } = globalThis as { Deno?: { createHttpClient(options: object): unknown } };
  return Deno === undefined
    ? { tls: { ca } }
    : { client: Deno.createHttpClient({ caCerts: [ca] }) };
}

/** The cluster's authority as PEM, from an HTTP door or a peer port. Rejects with Fault node_unreachable, and with
 *  invalid_config when it has another fingerprint. */
export async function fetchAuthority(
  origin: string,
  fingerprint: string,
  world: World = systemWorld,
): Promise<string> {
  const text = await getUnverified(`${origin}/v1/ca.pem`, world).catch((cause: Error) => {
    throw new Fault("node_unreachable", `No answer from ${origin} (${cause.message})`, { cause });
  });
  const pem = firstCertificate(text);
  const found = pem === null ? "no certificate" : fingerprintOf(pem);
  if (pem !== null && digitsOf(found) === digitsOf(fingerprint)) return pem;
  // By the word "certificate" the SDK knows a mistake of setup, which it does not try again in silence.
  const detail = `Cannot trust ${origin}: its certificate authority must be ${fingerprint}, got ${found}`;
  throw new Fault("invalid_config", detail);
}

/** openssl prints capitals and colons. */
const digitsOf = (fingerprint: string): string => fingerprint.replaceAll(":", "").toLowerCase();

/** Encoded anew: the fingerprint does not cover a second certificate behind it. */
function firstCertificate(text: string): string | null {
  try {
    return new X509Certificate(new X509Certificate(text).raw).toString();
  } catch {
    return null;
  }
}

function getUnverified(url: string, world: World): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { rejectUnauthorized: false, agent: false };
    const request = get(url, options, (response) => {
      let text = "";
      response.on("data", (part: Buffer) => {
        text += part.toString("latin1");
        if (text.length > answerCharsMax) request.destroy(new Error("the answer is too long"));
      });
      response.on("end", () => resolve(text));
      response.on("error", reject);
    });
    // On Bun the option `timeout` does not end a handshake.
    const timer = world.setTimer(answerMsMax, () => request.destroy(new Error("it is silent")));
    request.on("close", () => timer.cancel());
    // Unheard, it closes the request with neither an answer nor an error.
    request.on("upgrade", (_, socket) => {
      socket.destroy();
      reject(new Error("it switches protocols"));
    });
    boundInterim(request).on("error", reject);
  });
}
