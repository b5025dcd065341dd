// Whose rights a subscription reads with: those of the credential that stored it last (src/security/owners.ts).

import type { Action, Caller, Resource } from "../authorize.ts";
import type { Security } from "../security/security.ts";
import type { Settings } from "./subscription.ts";

type Need = readonly [Action, Resource & { readonly name: string }];

/** The rights that deliveries need. */
function needsOf({ group, topics, deadLetterTopic }: Settings): readonly Need[] {
  const written = deadLetterTopic === null ? [] : [deadLetterTopic];
  return [
    ["read", { type: "group", name: group }],
    ...topics.map((name): Need => ["read", { type: "topic", name }]),
    ...written.map((name): Need => ["write", { type: "topic", name }]),
  ];
}

/** Why nothing may be delivered now, for a person; null: it may. */
export function rightsFault(security: Security, owner: Caller, settings: Settings): string | null {
  if (security.mode === "off") return null;
  const ended = security.ended(owner);
  if (ended !== null) return `It was made by ${owner.principal}. ${ended.detail}`;
  const missing = needsOf(settings).find((need) => !security.allows(owner, ...need));
  if (missing === undefined) return null;
  const [action, { type, name }] = missing;
  return `It was made by ${owner.principal}, who may not ${action} ${type} ${name}`;
}
