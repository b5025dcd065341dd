// What SQL refuses, by a code that stays. Thrown: a statement has one outcome.

/** Each code, and when it is given. */
const sqlCodes = {
  syntax: "The text is no statement.",
  invalid_statement: "The statement breaks a rule of the language.",
  invalid_property: "A property is unknown, or its value is not allowed.",
  invalid_type: "A type is unknown or malformed.",
  unknown_source: "No stream, table or view has the name.",
  unknown_column: "No column or field has the name, or several have it.",
  unknown_function: "No function has the name.",
  already_exists: "The name is taken.",
  type_mismatch: "An operator or function does not take values of these types.",
  invalid_format: "The format cannot hold these columns, or the schema does not fit them.",
  unsupported: "The statement is understood, but cannot be run.",
  invalid_value: "One row's value cannot be computed or written.",
  invalid_record: "One record cannot be read in its format.",
  limit_exceeded: "The query needs more time, memory or rows than it may have.",
} as const;

export type SqlCode = keyof typeof sqlCodes;

/** A place in a statement's text; both count from 1. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

export class SqlError extends Error {
  override readonly name = "SqlError";
  readonly code: SqlCode;
  readonly position: Position | undefined;

  constructor(code: SqlCode, message: string, position?: Position) {
    super(message);
    this.code = code;
    this.position = position;
  }
}

export function fail(code: SqlCode, message: string, position?: Position): never {
  throw new SqlError(code, message, position);
}
