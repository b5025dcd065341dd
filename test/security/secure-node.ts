// A node in this process with auth on and both doors open, and short ways to keys and ACLs.

import type { ResourceType } from "../../src/authorize.ts";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { startNode, type NodeOptions } from "../../src/node/node.ts";
import { addAcls, clusterName, type Acl } from "../../src/security/acls.ts";
import { addApiKey } from "../../src/security/api-keys.ts";
import { theNode } from "../../src/security/principals.ts";

export type SecureNode = Awaited<ReturnType<typeof startSecureNode>>;

/** An ALLOW from anywhere; "orders.*" is the prefix "orders.". */
export function aclOf(
  user: string,
  operation: Acl["operation"],
  resourceType: ResourceType,
  name = clusterName,
): Acl {
  const pattern =
    name.length > 1 && name.endsWith("*")
      ? ({ patternType: "prefixed", name: name.slice(0, -1) } as const)
      : ({ patternType: "literal", name } as const);
  const principal = `User:${user}`;
  return { principal, host: "*", permission: "allow", operation, resourceType, ...pattern };
}

export async function startSecureNode(options: Partial<NodeOptions> = {}) {
  const local = { host: "127.0.0.1", port: 0 };
  const node = await startNode({
    storage: { memory: createMemoryStore() },
    http: { ...local, loopback: true },
    kafka: { listen: local, advertise: null, isMovable: false },
    version: "0.1.0",
    auth: { mode: "on" },
    ...options,
  });
  if ("heldBy" in node) throw new Error("Another node holds the folder");
  const { security, url } = node;
  const stop = () => node.stop({ graceMs: 0 });

  /** A new API key of User:NAME. */
  async function keyOf(user: string): Promise<string> {
    const made = await addApiKey(security, theNode, { principal: `User:${user}` });
    if (!made.ok) throw new Error(made.detail);
    return made.key;
  }

  async function allow(...acl: Parameters<typeof aclOf>): Promise<void> {
    const added = await addAcls(security, theNode, [aclOf(...acl)]);
    if (!added.ok) throw new Error(added.detail);
  }

  /** `line`: "METHOD /path"; the body goes as JSON. */
  function send(key: string | null, line: string, body?: unknown, more = {}): Promise<Response> {
    const [method, path] = line.split(" ");
    const headers = {
      ...(key === null ? {} : { authorization: `Bearer ${key}` }),
      ...(body === undefined ? {} : { "content-type": "application/json" }),
      ...more,
    };
    return fetch(`${url}${path}`, { method, headers, body: JSON.stringify(body) });
  }

  const known = { node, security, url, kafka: node.kafka ?? "", admin: await keyOf("admin") };
  return { ...known, keyOf, allow, send, stop, [Symbol.asyncDispose]: stop };
}
