// Requests that wait for a rebalance, in virtual time. Until their handlers end they count against their address.

import { expect, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import type { Call } from "../../src/kafka/api.ts";
import { errorCodes } from "../../src/kafka/errors.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { apiNamed } from "./wire-client.ts";

test.each(["JoinGroup", "SyncGroup"])(
  "%s waits as long as its client does, and five seconds more",
  async (name) => {
    const [world, leaving] = [new VirtualWorld(), new AbortController()];
    const call = {
      services: { world, groups: { ask: () => Promise.withResolvers().promise } },
      signal: leaving.signal,
      caller: anonymous,
      may: () => true,
      budget: { map: () => [] },
    } as unknown as Call;
    const request = { groupId: "g", memberId: "m", protocols: [], assignments: [] };
    const answer = Promise.resolve(apiNamed(name).handle(request as never, call));
    await world.run(600_000);
    leaving.abort();
    await world.run(4_000);
    expect(Bun.peek.status(answer)).toBe("pending");
    await world.run(2_000);
    expect(Bun.peek(answer)).toMatchObject({ errorCode: errorCodes.coordinatorNotAvailable });
  },
);

test.each(["SyncGroup", "Heartbeat"])("%s never says that the coordinator loads", async (name) => {
  const call = {
    services: { groups: { ask: () => ({ ok: false, code: "coordinator_load_in_progress" }) } },
    signal: new AbortController().signal,
    may: () => true,
    budget: { map: () => [] },
  } as unknown as Call;
  const answer = await apiNamed(name).handle({ groupId: "g" }, call);
  expect(answer).toMatchObject({ errorCode: errorCodes.coordinatorNotAvailable });
});
