// The client's side of SASL, and a node with auth on whose Kafka door is open twice: in plain text and over TLS.

import { Buffer } from "node:buffer";
import { createHash, createHmac, pbkdf2Sync } from "node:crypto";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { openKafkaPort } from "../../src/node/kafka-port.ts";
import { silentLog } from "../../src/node/logs.ts";
import type { NodeOptions } from "../../src/node/node.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { tlsOf } from "../transport/certificates.ts";
import { WireClient, type Asked } from "./wire-client.ts";

export async function startSaslNode(options: Partial<NodeOptions> = {}) {
  const secure = await startSecureNode(options);
  const { node, security, url: httpUrl } = secure;
  const { cert, key, ca } = tlsOf("kafka");
  const port = await openKafkaPort(
    { listen: { host: "127.0.0.1", port: 0 }, advertise: null, isMovable: false },
    {
      broker: node.broker,
      security,
      world: security.world,
      slabs: createSlabPool(),
      log: options.log ?? silentLog,
      httpUrl,
      deferDear: (work) => security.world.defer(work),
      settings: options.settings ?? {},
      logDir: "memory",
      tls: { cert, key, clientCa: tlsOf("clients").ca },
    },
  );
  const kafkaTls = `127.0.0.1:${port.port}`;
  const connect = (certificate = {}) => WireClient.connect(kafkaTls, { ...certificate, ca });

  /** With an API key or a token. */
  async function logIn(bearer: string): Promise<WireClient> {
    const client = await connect();
    await client.ask(handshake("OAUTHBEARER"));
    const { authBytes, errorCode } = await client.ask(authenticate(bearerMessage(bearer)));
    if (errorCode !== 0 || textOf(authBytes) !== "") throw new Error("The login failed");
    return client;
  }

  async function addUser(name: string, password: string): Promise<void> {
    const answer = await secure.send(secure.admin, "POST /v1/users", { name, password });
    if (!answer.ok) throw new Error(await answer.text());
  }

  const stop = () => port.stop(0).then(secure.stop);
  return { ...secure, kafkaTls, ca, connect, logIn, addUser, stop, [Symbol.asyncDispose]: stop };
}

export function handshake(mechanism: string, version = 1): Asked {
  return { name: "SaslHandshake", version, body: { mechanism } };
}

export function authenticate(message: string): Asked {
  return { name: "SaslAuthenticate", version: 2, body: { authBytes: Buffer.from(message) } };
}

export const bearerMessage = (token: string): string => `n,,\x01auth=Bearer ${token}\x01\x01`;
export const textOf = (bytes: unknown): string => Buffer.from(bytes as Uint8Array).toString();

/** Of SCRAM-SHA-256. `sent` changes what is signed and sent before the proof. */
export function clientFinal(
  { first, challenge, password }: Record<"first" | "challenge" | "password", string>,
  sent = (text: string) => text,
): string {
  const [nonce, salt, iterations] = challenge.split(",").map((part) => part.slice(2));
  const salted = pbkdf2Sync(
    password,
    Buffer.from(salt, "base64"),
    Number(iterations),
    32,
    "sha256",
  );
  const clientKey = createHmac("sha256", salted).update("Client Key").digest();
  const start = sent(`c=biws,r=${nonce}`);
  const signature = createHmac("sha256", createHash("sha256").update(clientKey).digest())
    .update(`${first.slice("n,,".length)},${challenge},${start}`)
    .digest();
  return `${start},p=${Buffer.from(clientKey.map((byte, at) => byte ^ signature[at])).toString("base64")}`;
}

/** The last answer. */
export async function scramLogin(
  client: WireClient,
  { user = "", password = "", extensions = "" },
) {
  const first = `n,,n=${user},r=nonce${extensions}`;
  await client.ask(handshake("SCRAM-SHA-256"));
  const challenge = textOf((await client.ask(authenticate(first)))["authBytes"]);
  return await client.ask(authenticate(clientFinal({ first, challenge, password })));
}
