// Large leases take turns, as large pages do (page.ts): their text takes up to six times their size.
//
// Promise: where too much waits, the records are handed back uncounted, and leased anew when it is the request's turn.

import { bytesOfLeased, type Leased, type LeaseRequest } from "../../src/broker/shares.ts";
import type { Refusal } from "../../src/errors.ts";
import type { Read } from "./large-reads.ts";
import { handBack } from "./leased-records.ts";
import { left } from "./page.ts";
import { endTurn } from "./request-context.ts";
import type { RouteContext } from "./route-context.ts";
import { stepBytesMin } from "./steps.ts";

/** What the broker leases, once it may be shown. The request keeps its turn until it is answered. */
export async function leaseInTurn(
  call: RouteContext,
  request: LeaseRequest,
): Promise<Leased | Refusal> {
  const { services, context } = call;
  const shares = await services.broker.shares();
  if (services.largeReads.isSparing) {
    const found = await services.largeReads
      .look(
        readOf(call, request),
        () => shares.lease({ ...request, waitMs: 0 }),
        context.request.signal,
      )
      .then((first) =>
        typeof first === "number"
          ? leaseAfterWait(call, request, { bytes: first })
          : keepInTurn(call, request, first),
      );
    if (!found.ok || found.records.length > 0 || request.waitMs === 0) return found;
    endTurn(context);
  }
  return keepInTurn(call, request, await shares.lease(request));
}

/** What was leased, if that is small or may wait for its turn. */
async function keepInTurn(
  call: RouteContext,
  request: LeaseRequest,
  leased: Leased | Refusal,
): Promise<Leased | Refusal> {
  const { services, context } = call;
  const bytes = leased.ok ? bytesOfLeased(leased.records) : 0;
  if (!leased.ok || bytes <= stepBytesMin) return leased;
  // Among those of its kind, so that the next ones wait before they lease: else each of a crowd made its copies first.
  const size = { bytes, heldBytes: bytes };
  context.turn = await services.largeReads.wait(
    readOf(call, request),
    size,
    context.request.signal,
  );
  if (context.turn !== null) return await call.step().then(() => leased);
  const handedBack = handBack(services.broker, request.groupId, leased.records);
  // No await: this function would keep the records alive.
  return leaseAfterWait(call, request, { bytes, handedBack });
}

async function leaseAfterWait(
  call: RouteContext,
  request: LeaseRequest,
  { bytes, handedBack }: { readonly bytes: number; readonly handedBack?: Promise<unknown> },
): Promise<Leased | Refusal> {
  const { services, context } = call;
  await handedBack;
  context.turn = await services.largeReads.wait(
    readOf(call, request),
    { bytes },
    context.request.signal,
  );
  if (context.turn === null) return left;
  const leased = await (await services.broker.shares()).lease({ ...request, waitMs: 0 });
  await call.step();
  return leased;
}

const readOf = ({ context }: RouteContext, { topics }: LeaseRequest): Read => ({
  address: context.request.address,
  source: topics.join(),
});
