// Which requests may be those of kafkajs 2.2. It does not name its software (KIP-511), so it is guessed by its versions.
//
// Left to the handlers: what is done for it, which must do no harm to another client that is taken for it.

import type { Call } from "./api.ts";

const guesses: Readonly<Record<string, (call: Call) => boolean>> = {
  Produce: (call) => call.version === 7 && isNameless(call),
  Fetch: (call) => call.version === 11 && isNameless(call),
  // No earlier version: ruby-kafka and sarama know an offline partition only by its error.
  Metadata: (call) => call.version === 6,
};

/** Of a Produce, a Fetch or a Metadata. */
export const mayBeKafkajs = (call: Call): boolean => guesses[call.api.name](call);

const isNameless = ({ services, connection }: Call): boolean =>
  !services.namedClients.has(connection);
