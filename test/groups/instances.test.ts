// One LeaveGroup may name ten thousand instances of a group with as many members.

import { expect, test } from "bun:test";
import { ClassicGroup, type ClassicMember } from "../../src/groups/classic/classic-group.ts";
import { withInstance } from "../../src/groups/consumer/consumer-heartbeat.ts";
import type { ConsumerState } from "../../src/groups/group-state.ts";
import { SharedMap } from "../../src/groups/shared-map.ts";

type Named = Pick<ClassicMember, "memberId" | "instanceId" | "protocols">;

const finders = {
  classic(all: readonly Named[]) {
    const group = new ClassicGroup("g");
    for (const one of all) group.add(one as ClassicMember, "consumer");
    return (id: string) => group.withInstance(id);
  },
  consumer(all: readonly Named[]) {
    const members = SharedMap.of(all.map((metadata) => [metadata.memberId, { metadata }] as const));
    return (id: string) => withInstance({ members } as unknown as ConsumerState, id);
  },
};

test.each(["classic", "consumer"] as const)(
  "a %s group finds an instance without a walk",
  (type) => {
    let looks = 0;
    const ids = Array.from({ length: 500 }, (_, at) => `${at}`);
    const find = finders[type](
      ids.map((memberId) => ({
        memberId,
        protocols: [],
        get instanceId() {
          looks += 1;
          return `i${memberId}`;
        },
      })),
    );
    expect(ids.map((id) => find(`i${id}`)?.memberId)).toEqual(ids);
    expect(looks).toBeLessThanOrEqual(2 * ids.length);
  },
);
