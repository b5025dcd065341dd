// An OpenID provider that nobody here wrote (oidc-provider), on loopback. Whoever comes is logged in as `user`.

import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type ServerResponse,
} from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { exportJWK, generateKeyPair, SignJWT } from "jose";

/** The package has no types. */
interface Provider {
  callback(): RequestListener;
  interactionDetails(
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<{ params: { client_id: string } }>;
  interactionFinished(
    request: IncomingMessage,
    response: ServerResponse,
    result: object,
  ): Promise<void>;
  Grant: new (of: object) => { addOIDCScope(scope: string): void; save(): Promise<string> };
}
const { Provider } = createRequire(import.meta.url)("oidc-provider") as {
  Provider: new (issuer: string, options: object) => Provider;
};

export const clientSecret = "s3cret: +&%";

/** Its clients: "public" and "confidential". */
export async function startProvider(nodeUrl: string, user = "admin") {
  const asked: string[] = [];
  const server = createServer((request, response) => {
    asked.push(request.url!);
    if (request.url!.startsWith("/interaction")) void logIn(request, response);
    else running.provider.callback()(request, response);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  // Another site than the node's, as in real life.
  const issuer = `http://localhost:${(server.address() as AddressInfo).port}`;
  let running = await withNewKey(issuer, nodeUrl);

  async function logIn(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { provider } = running;
    const { params } = await provider.interactionDetails(request, response);
    const grant = new provider.Grant({ accountId: user, clientId: params.client_id });
    grant.addOIDCScope("openid");
    await provider.interactionFinished(request, response, {
      login: { accountId: user },
      consent: { grantId: await grant.save() },
    });
  }

  return {
    issuer,
    asked,
    rotate: async () => void (running = await withNewKey(issuer, nodeUrl)),
    /** By the client credentials grant, for the audience "rivulet". */
    async accessToken(): Promise<string> {
      const body = new URLSearchParams({
        grant_type: "client_credentials",
        resource: "urn:rivulet",
      });
      const headers = {
        authorization: `Basic ${btoa(`confidential:${encodeURIComponent(clientSecret)}`)}`,
      };
      const answer = await fetch(`${issuer}/token`, { method: "POST", headers, body });
      return ((await answer.json()) as { access_token: string }).access_token;
    },
    sign: (claims: object, kid = running.kid) =>
      new SignJWT({ iss: issuer, aud: "rivulet", sub: user, ...claims })
        .setIssuedAt()
        .setExpirationTime("1h")
        .setProtectedHeader({ alg: "RS256", kid })
        .sign(running.privateKey),
    [Symbol.dispose]() {
      server.closeAllConnections();
      server.close();
    },
  };
}

async function withNewKey(issuer: string, nodeUrl: string) {
  const { privateKey } = await generateKeyPair("RS256", { extractable: true });
  const kid: string = crypto.randomUUID();
  const redirect_uris = [`${nodeUrl}/v1/oidc-providers/corp/callback`];
  const provider = new Provider(issuer, {
    jwks: { keys: [{ ...(await exportJWK(privateKey)), kid }] },
    clients: [
      { client_id: "public", token_endpoint_auth_method: "none", redirect_uris },
      {
        client_id: "confidential",
        client_secret: clientSecret,
        grant_types: ["authorization_code", "client_credentials"],
        redirect_uris,
      },
    ],
    pkce: { required: () => true },
    findAccount: (_: unknown, sub: string) => ({ accountId: sub, claims: () => ({ sub }) }),
    ttl: Object.fromEntries(
      ["AccessToken", "ClientCredentials", "Grant", "IdToken", "Interaction", "Session"].map(
        (kind) => [kind, 600],
      ),
    ),
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: {
        getResourceServerInfo: () => ({ scope: "", audience: "rivulet", accessTokenFormat: "jwt" }),
      },
    },
  });
  return { provider, privateKey, kid };
}
