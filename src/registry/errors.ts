// Confluent's error codes. The HTTP status is the first three digits of each.
//
// Thrown, unlike the broker's refusals: a request to the registry has one outcome, never one for each item.

const errorCodes = {
  bad_request: 400,
  not_found: 404,
  incompatible: 409,
  unsupported_media_type: 415,
  unprocessable: 422,
  subject_not_found: 40401,
  version_not_found: 40402,
  schema_not_found: 40403,
  subject_soft_deleted: 40404,
  subject_not_soft_deleted: 40405,
  version_soft_deleted: 40406,
  version_not_soft_deleted: 40407,
  config_not_found: 40408,
  mode_not_found: 40409,
  invalid_schema: 42201,
  invalid_version: 42202,
  invalid_compatibility: 42203,
  invalid_mode: 42204,
  not_permitted: 42205,
  still_referenced: 42206,
  invalid_subject: 42208,
  too_large: 42209,
  invalid_rule_set: 42210,
  invalid_context: 42210,
  context_not_empty: 42211,
} as const;

export type ErrorKind = keyof typeof errorCodes;

/** A request that the registry refuses. Nothing was written. */
export class RegistryError extends Error {
  override readonly name = "RegistryError";
  readonly kind: ErrorKind;
  readonly errorCode: number;

  constructor(kind: ErrorKind, message: string) {
    super(message);
    this.kind = kind;
    this.errorCode = errorCodes[kind];
  }
}

export function fail(kind: ErrorKind, message: string): never {
  throw new RegistryError(kind, message);
}
