// A secure node with the signing key "shop", which may do everything on topics and groups: only its tokens narrow that.

import { generateKeyPairSync } from "node:crypto";
import { SignJWT } from "jose";
import type { NodeOptions } from "../../src/node/node.ts";
import { startSecureNode } from "./secure-node.ts";

export type Shop = Awaited<ReturnType<typeof startShop>>;

export const ownOrders = (key: string) =>
  [
    { do: "read", topic: "orders", key },
    { do: "write", topic: "orders", key },
  ] as const;

export async function startShop(options: Partial<NodeOptions> = {}) {
  const node = await startSecureNode({ kafka: null, ...options });
  const pair = generateKeyPairSync("ed25519");
  const publicKey = pair.publicKey.export({ type: "spki", format: "pem" });
  const privateKey = pair.privateKey.export({ type: "pkcs8", format: "pem" });

  /** The JSON of an answer that must be a success. */
  async function ask<T = Record<string, string>>(
    ...request: Parameters<typeof node.send>
  ): Promise<T> {
    const answer = await node.send(...request);
    if (!answer.ok) throw new Error(`${request[1]}: ${await answer.text()}`);
    return (await answer.json()) as T;
  }

  async function status(...request: Parameters<typeof node.send>): Promise<number> {
    const answer = await node.send(...request);
    await answer.body?.cancel();
    return answer.status;
  }

  const { id: keyId, audience } = await ask(node.admin, "POST /v1/keys", {
    name: "shop",
    publicKey,
  });
  await node.allow("shop", "all", "topic", "*");
  await node.allow("shop", "all", "group", "*");
  await ask(node.admin, "POST /v1/topics", { name: "orders", partitions: 2 });

  /** For a customer's own orders, unless the claims say otherwise. */
  function tokenOf(sub: string, claims: object = {}): Promise<string> {
    const iat = Math.floor(node.security.world.now() / 1_000);
    return new SignJWT({
      iss: "shop",
      aud: audience,
      sub,
      iat,
      exp: iat + 600,
      may: ownOrders(sub),
      ...claims,
    })
      .setProtectedHeader({ alg: "EdDSA" })
      .sign(pair.privateKey);
  }

  const order = (...keys: readonly (string | null)[]) =>
    ask(node.admin, "POST /v1/topics/orders/records", {
      records: keys.map((key) => ({ key, value: `for ${key}` })),
    });

  return { ...node, keyId, audience, publicKey, privateKey, ask, status, tokenOf, order };
}
