// As much of an OIDC provider as librdkafka's tests want: three endpoints, for a valid, an expired and a malformed token.

import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { theNode } from "../../src/security/principals.ts";
import { addProvider } from "../../src/security/providers.ts";
import type { SaslCluster } from "./suite-cluster.ts";

/** Runs until the process ends. Sets the variables that the tests read; returns the client's properties. */
export async function startTokenEndpoint({ security, allowAll }: SaslCluster): Promise<string[]> {
  const { publicKey, privateKey } = await generateKeyPair("RS256");
  const keys = [{ ...(await exportJWK(publicKey)), kid: "1" }];
  const token = (ageSeconds: number) => async (): Promise<Response> => {
    const iat = Math.floor(Date.now() / 1_000) - ageSeconds;
    const jwt = new SignJWT({
      iss: issuer,
      aud: "rivulet",
      sub: "test",
      client_id: "test",
      iat,
      exp: iat + 300,
    });
    return Response.json({
      access_token: await jwt.setProtectedHeader({ alg: "RS256", kid: "1" }).sign(privateKey),
    });
  };
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    routes: {
      "/.well-known/openid-configuration": () =>
        Response.json({ issuer, jwks_uri: `${issuer}/keys` }),
      "/keys": Response.json({ keys }),
      "/valid": token(0),
      "/expired": token(3_600),
      "/invalid": Response.json({ access_token: "no.such.token" }),
    },
  });
  server.unref();
  const issuer: string = server.url.origin;
  const added = await addProvider(security, theNode, {
    name: "suite",
    issuer,
    audience: "rivulet",
  });
  if (!added.ok) throw new Error(added.detail);
  await allowAll("test@suite");
  process.env["VALID_OIDC_URL"] = `${issuer}/valid`;
  process.env["EXPIRED_TOKEN_OIDC_URL"] = `${issuer}/expired`;
  process.env["INVALID_OIDC_URL"] = `${issuer}/invalid`;
  return [
    "method=oidc",
    "client.id=test",
    "client.secret=test",
    `token.endpoint.url=${issuer}/valid`,
  ].map((property) => `sasl.oauthbearer.${property}`);
}
