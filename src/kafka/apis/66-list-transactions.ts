// The transactional ids that a node coordinates; clients ask every node (KIP-664, KIP-994, KIP-1152).

import { transactionsTopic } from "../../broker/coordinators.ts";
import type { ListedTransaction } from "../../broker/transactions.ts";
import { refuse, type Refusal } from "../../errors.ts";
import { loadLate } from "../../late-load.ts";
import { api, type Call } from "../api.ts";
import { refuseList } from "../records.ts";
import { longList, shortList } from "../request-lists.ts";
import { listErrorCode } from "../errors.ts";
import { array, int16, int32, int64, list, string } from "../../schema/field.ts";

export const listTransactions = api({
  key: 66,
  name: "ListTransactions",
  versions: [0, 2],
  flexible: 0,
  isSurvey: true,
  request: {
    stateFilters: list(string(), shortList),
    producerIdFilters: list(int64(), longList),
    durationFilter: int64({ from: 1, default: -1 }),
    transactionalIdPattern: string({ from: 2, nullable: 2, default: null }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    unknownStateFilters: list(string(), { default: [] }),
    transactionStates: array(
      { transactionalId: string(), producerId: int64(), transactionState: string() },
      { default: [] },
    ),
  },
  handle: async (
    { stateFilters, producerIdFilters, durationFilter, transactionalIdPattern },
    call,
  ) => {
    const { broker, where, world } = call.services;
    const [states, producers] = [new Set(stateFilters), new Set(producerIdFilters)];
    const isWanted = ({
      transactionalId: name,
      status,
      producerId,
      startTime,
    }: ListedTransaction) =>
      (states.size === 0 || states.has(status)) &&
      (producers.size === 0 || producers.has(producerId)) &&
      (durationFilter < 0 || world.now() - startTime > durationFilter) &&
      call.allows("describe", { type: "transactional_id", name });
    const all =
      (await refuseList(broker, transactionsTopic, where)) ??
      (await broker.transactions.list(where));
    const found =
      "ok" in all ? all : await matching(all.filter(isWanted), transactionalIdPattern ?? "", call);
    if ("ok" in found) return { errorCode: listErrorCode(found) };
    return {
      errorCode: 0,
      unknownStateFilters: [...states].filter((state) => !kafkaStates.test(state)),
      transactionStates: found.map((one) => ({ ...one, transactionState: one.status })),
    };
  },
});

const kafkaStates = /^(Empty|Ongoing|(Prepare|Complete)(Commit|Abort)|PrepareEpochFence|Dead)$/;
/** Characters of a pattern, and its compiled states: each may be looked at for each character of an id. */
const patternSizeMax = 200;

const loadPatterns = () => import("../../name-pattern.ts");

/** In Kafka's dialect, RE2; "": all. */
async function matching(
  all: readonly ListedTransaction[],
  pattern: string,
  { services: { world }, signal }: Call,
): Promise<readonly ListedTransaction[] | Refusal> {
  if (pattern === "") return all;
  const { compilePattern, filterInSlices } = await loadLate(world, loadPatterns, signal);
  const compiled = compilePattern(pattern, patternSizeMax);
  if (typeof compiled === "string")
    return refuse("invalid_regular_expression", `Cannot use the pattern: ${compiled}`);
  const found = await filterInSlices(
    all,
    (one) => compiled.matcher(one.transactionalId).matches(),
    { world, signal },
  );
  return found ?? refuse("coordinator_not_available", "The search was cut short");
}
