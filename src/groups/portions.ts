// Requests about many partitions are asked piece by piece: a coordinator decides one thing after the other, and everybody
// else's groups would wait.
//
//   commit of 20,000 offsets  -->  1,000 | 1,000 | ...      each is committed before the next is asked
//
// Promise: the answer is that of the whole request. Where a piece is refused, all of it is, and what was done before stays
// done: asking again does it once more. Left to others: who coordinates (broker/coordinators.ts).

import { doubted } from "../errors.ts";
import type {
  AnswerOf,
  GroupRequest,
  OfTopic,
  PartitionOffset,
  RequestKind,
  RequestOf,
} from "./requests.ts";

const partitionsMax = 1_000;
/** Of metadata. */
const charsMax = 256 * 1_024;

type Place = number | PartitionOffset;

export async function askInPortions<K extends RequestKind>(
  request: RequestOf<K>,
  ask: (portion: RequestOf<K>) => Promise<AnswerOf<K>>,
): Promise<AnswerOf<K>> {
  const wanted = topicsOf(request as GroupRequest);
  if (wanted === null) return await ask(request);
  const topics = wanted.map(({ topic, topicId }) => {
    return { topic, topicId, partitions: [] as unknown[] };
  });
  let hasChanged = false;
  for (const { first, portion } of portionsOf(wanted)) {
    const answer = await ask({ ...request, topics: portion });
    if (!answer.ok) return hasChanged ? doubted(answer) : answer;
    hasChanged = request.kind !== "fetchOffsets";
    const told = answer as unknown as { readonly topics: readonly OfTopic<unknown>[] };
    for (const [i, { partitions }] of told.topics.entries())
      for (const one of partitions) topics[first + i].partitions.push(one);
  }
  return { ok: true, topics } as unknown as AnswerOf<K>;
}

/** null: the request is about something else, or about all that there is. */
function topicsOf(request: GroupRequest): readonly OfTopic<Place>[] | null {
  switch (request.kind) {
    case "commitOffsets":
    case "deleteOffsets":
    case "fetchOffsets":
      return request.topics;
    default:
      return null;
  }
}

interface Portion {
  /** Place of its first topic in the whole request. */
  readonly first: number;
  readonly portion: OfTopic<Place>[];
}

function* portionsOf(topics: readonly OfTopic<Place>[]): Generator<Portion, void, undefined> {
  let under: Portion = { first: 0, portion: [] };
  let [count, chars] = [0, 0];
  for (const [at, { partitions, ...topic }] of topics.entries()) {
    let own: Place[] = [];
    under.portion.push({ ...topic, partitions: own });
    for (const place of partitions) {
      if (count === partitionsMax || chars > charsMax) {
        yield under;
        own = [];
        under = { first: at, portion: [{ ...topic, partitions: own }] };
        [count, chars] = [0, 0];
      }
      own.push(place);
      count += 1;
      chars += typeof place === "number" ? 0 : place.metadata.length;
    }
  }
  yield under;
}
