// What the members of a consumer group ask for. Thousands mostly ask for the same, and each who joins or leaves has it read.

import type { ConsumerState, MemberState } from "../group-state.ts";
import { perShard } from "../shared-map.ts";

export type Wanted = Pick<
  MemberState["metadata"],
  "subscribedTopicNames" | "subscribedTopicRegex" | "skipsInternalTopics" | "forbiddenTopics"
>;

interface Alike {
  readonly metadata: Wanted;
  /** Of classic members; null: they are none. */
  readonly protocols: readonly { readonly name: string }[] | null;
  count: number;
}

/** Each member is counted in one of them; several may be equal. */
export function subscriptionsOf({ members }: ConsumerState): readonly Readonly<Alike>[] {
  return alikeByShard(members).flat();
}

const alikeByShard = perShard((shard: ReadonlyMap<string, MemberState>) => {
  const found: Alike[] = [];
  for (const { metadata } of shard.values()) {
    const protocols = metadata.classicMemberMetadata?.supportedProtocols ?? null;
    const one = { metadata, protocols, count: 1 };
    const known = found.slice(-comparedMax).find((other) => areAlike(one, other));
    if (known === undefined) found.push(one);
    else known.count += 1;
  }
  return found;
});

/** Enough for a program's old and new version; where all differ, to compare each with each would be quadratic. */
const comparedMax = 4;

function areAlike({ metadata: a, protocols }: Alike, { metadata: b, protocols: others }: Alike) {
  return (
    a.subscribedTopicRegex === b.subscribedTopicRegex &&
    a.skipsInternalTopics === b.skipsInternalTopics &&
    areSame(a.subscribedTopicNames, b.subscribedTopicNames) &&
    areSame(a.forbiddenTopics, b.forbiddenTopics) &&
    protocols?.length === others?.length &&
    (protocols ?? []).every(({ name }, at) => name === others![at].name)
  );
}

function areSame(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((name, at) => name === b[at]);
}
