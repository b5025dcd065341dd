// JSON shapes of API keys, ACLs and the cluster's auth mode: rows of components/schemas (schemas.ts).

import { actions, resourceTypes, type Action, type ResourceType } from "../../src/authorize.ts";
import { answer, listOf, ref, request, type Schema } from "./json-schema.ts";

const yearsMs = (years: number): number => years * 365 * 24 * 3_600_000;

const principal = { type: "string", maxLength: 512, description: "Like User:billing" } as const;
const description: Schema = { type: "string", maxLength: 255 };
const mode: Schema = { type: "string", enum: ["off", "observe", "on"] };
const expiresAt: Schema = {
  type: ["integer", "null"],
  description: "Ms since the epoch; null: never",
};
const unheard: Schema = {
  ...listOf({ type: "integer" }),
  description: "Nodes that did not confirm the change, and may still decide as before it",
};

const apiKey = {
  id: { type: "string" },
  principal,
  description,
  createdAt: { type: "integer" },
  expiresAt,
} as const satisfies Record<string, Schema>;

export const aclFields = {
  principal,
  host: { type: "string", maxLength: 64, default: "*", description: "An IP address, or *" },
  operation: { type: "string", enum: [...actions, "all"] },
  permission: { type: "string", enum: ["allow", "deny"], default: "allow" },
  resourceType: { type: "string", enum: resourceTypes },
  patternType: { type: "string", enum: ["literal", "prefixed"], default: "literal" },
  name: {
    type: "string",
    maxLength: 512,
    description: "The literal * is every name. It may be left out for the cluster",
  },
} as const satisfies Record<string, Schema>;

export const accessShapes = {
  Caller: answer({
    auth: mode,
    principal,
    subject: { type: ["string", "null"] },
    mechanism: { type: "string" },
    expiresAt,
  }),
  AuthMode: request({ mode }, ["mode"]),
  SecurityChanged: answer({ unheard }),
  NewApiKey: request(
    { principal, description, ttlMs: { type: "integer", minimum: 1, maximum: yearsMs(100) } },
    ["principal"],
  ),
  RotateApiKey: request({
    graceMs: {
      type: "integer",
      minimum: 0,
      maximum: yearsMs(1),
      default: 3_600_000,
      description: "How long the old key still works",
    },
  }),
  ApiKey: answer(apiKey),
  ApiKeyList: answer({ items: listOf(ref("ApiKey")) }),
  ApiKeyMade: answer({
    ...apiKey,
    key: { type: "string", description: "Shown this once" },
    unheard,
  }),
  Acl: answer(aclFields),
  AclList: answer({ items: listOf(ref("Acl")) }),
  Acls: request(
    {
      acls: {
        ...listOf(request(aclFields, ["principal", "operation", "resourceType"])),
        minItems: 1,
        maxItems: 1_000,
      },
    },
    ["acls"],
  ),
  AclsChanged: answer({
    items: { ...listOf(ref("Acl")), description: "Those that were added or removed" },
    unheard,
  }),
} as const satisfies Record<string, Schema>;

export interface AccessBodies {
  AuthMode: { mode: "off" | "observe" | "on" };
  NewApiKey: { principal: string; description?: string; ttlMs?: number };
  RotateApiKey: { graceMs?: number };
  Acls: {
    acls: readonly {
      principal: string;
      host?: string;
      operation: Action | "all";
      permission?: "allow" | "deny";
      resourceType: ResourceType;
      patternType?: "literal" | "prefixed";
      name?: string;
    }[];
  };
}
