import { expect, test } from "bun:test";
import type { HttpRequest } from "../../edge/http/message.ts";
import { fetchInTurn } from "../../edge/server/page.ts";
import { endTurn } from "../../edge/server/request-context.ts";
import type { Services } from "../../edge/server/services.ts";
import { Steps } from "../../edge/server/steps.ts";
import { Turns } from "../../edge/server/turns.ts";
import { anonymous } from "../../src/authorize.ts";
import type { FetchResponse } from "../../src/broker/broker.ts";
import { StillWorld } from "../world/virtual-world.ts";

test("a reader of a large page does not wait for all who have left at its address", async () => {
  const services = { steps: new Steps(new StillWorld()), pageTurns: new Turns(200_000) };
  const large = { partitions: [{ ok: true, batches: [new Uint8Array(100_000)] }], release() {} };
  const served: string[] = [];
  const read = async (name: string, signal: AbortSignal): Promise<void> => {
    const context = {
      request: { address: "a", signal } as HttpRequest,
      turn: null,
      caller: anonymous,
    };
    await fetchInTurn(services as Services, context, async () => large as unknown as FetchResponse);
    served.push(name);
    endTurn(context);
  };
  const soon = new AbortController();
  setImmediate(() => soon.abort());
  const left = Array.from({ length: 20 }, (_, i) =>
    read("left", i < 10 ? soon.signal : AbortSignal.abort()),
  );
  await Promise.all([...left, read("here", new AbortController().signal)]);
  expect(served).toHaveLength(21);
  expect(served.indexOf("here")).toBeLessThan(4);
});
