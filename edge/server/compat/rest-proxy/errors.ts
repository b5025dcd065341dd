// The REST Proxy's error codes, and which of them stands for which of ours.

import { codes, Fault, messageOf, type Code } from "../../../../src/errors.ts";
import { RegistryError } from "../../../../src/registry/errors.ts";

/** The HTTP status is the first three digits of each. */
const errorCodes = {
  bad_request: 400,
  not_found: 404,
  not_acceptable: 406,
  unsupported_media_type: 415,
  unprocessable: 422,
  partition_not_found: 40402,
  format_mismatch: 40601,
  registration_failed: 40801,
  instance_exists: 40902,
  illegal_state: 40903,
  key_schema_missing: 42201,
  value_schema_missing: 42202,
  conversion_failed: 42203,
  invalid_consumer_config: 42204,
  invalid_schema: 42205,
  invalid_batch: 42208,
} as const;

class ProxyError extends Error {
  override readonly name = "ProxyError";
  readonly errorCode: number;

  constructor(errorCode: number, message: string) {
    super(message);
    this.errorCode = errorCode;
  }
}

export function fail(kind: keyof typeof errorCodes, message: string): never {
  throw new ProxyError(errorCodes[kind], message);
}

/** What Kafka itself would have refused. */
const kafkaRefused = 40002;

const ofFaults: Readonly<Record<"v2" | "v3", Partial<Record<Code, number>>>> = {
  v2: {
    unknown_topic_or_partition: 40401,
    resource_not_found: 40403,
    precondition_failed: errorCodes.illegal_state,
    fenced_member_epoch: errorCodes.illegal_state,
    unknown_member_id: errorCodes.illegal_state,
    schema_violation: errorCodes.conversion_failed,
  },
  v3: {
    unknown_topic_or_partition: 40403,
    topic_already_exists: kafkaRefused,
    invalid_topic_exception: kafkaRefused,
    invalid_partitions: kafkaRefused,
    invalid_replication_factor: kafkaRefused,
    invalid_replica_assignment: kafkaRefused,
    invalid_config: kafkaRefused,
    policy_violation: kafkaRefused,
    security_disabled: kafkaRefused,
  },
};

/** Throws again what is a bug. */
export function errorOf(thrown: unknown, version: "v2" | "v3") {
  const told = (errorCode: number, status = Number(String(errorCode).slice(0, 3))) => {
    return { status, error_code: errorCode, message: messageOf(thrown) };
  };
  if (thrown instanceof ProxyError) return told(thrown.errorCode);
  if (thrown instanceof RegistryError) return told(errorCodes.bad_request);
  if (!(thrown instanceof Fault)) throw thrown;
  const { http } = codes[thrown.code];
  if (http >= 500) return told(producerErrorCode(thrown.code), http);
  return told(ofFaults[version][thrown.code] ?? { 401: 40101, 403: 40301 }[http] ?? http);
}

/** Whether it is worth another try. */
export const producerErrorCode = (code: Code): number => (codes[code].retryable ? 50003 : 50002);
