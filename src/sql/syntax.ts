// The syntax tree of the language: ksqlDB's statements, and what Rivulet adds to them.
//
// A tree is plain JSON data without positions: two trees that mean the same are equal, and the printer gives back a
// text that reads as the same tree. Names are as the catalogue knows them: upper case unless they were quoted.

/** A type as it was written. `named` is a primitive (INT, VARCHAR, ...) or what CREATE TYPE made. */
export type TypeSyntax =
  | { readonly kind: "named"; readonly name: string }
  | { readonly kind: "decimal"; readonly precision: number; readonly scale: number }
  | { readonly kind: "array"; readonly item: TypeSyntax }
  | { readonly kind: "map"; readonly key: TypeSyntax; readonly value: TypeSyntax }
  | { readonly kind: "struct"; readonly fields: readonly FieldSyntax[] };

export interface FieldSyntax {
  readonly name: string;
  readonly type: TypeSyntax;
}

/** Numbers keep their digits, with the sign: `integer` fits 64 bits, `decimal` has a point, `double` an exponent. */
export type Literal =
  | { readonly kind: "null" }
  | { readonly kind: "boolean"; readonly value: boolean }
  | { readonly kind: "string"; readonly value: string }
  | { readonly kind: "integer" | "decimal" | "double"; readonly text: string };

export type ArithmeticOperator = "+" | "-" | "*" | "/" | "%";
export type ComparisonOperator =
  "=" | "<>" | "<" | "<=" | ">" | ">=" | "IS DISTINCT FROM" | "IS NOT DISTINCT FROM";
export type TimeUnit = "MILLISECONDS" | "SECONDS" | "MINUTES" | "HOURS" | "DAYS";

/** `name`, or `source.name`. Inside a lambda, a column without a source may be one of its parameters. */
export interface ColumnReference {
  readonly kind: "column";
  readonly source?: string;
  readonly name: string;
}

/** `COUNT(*)` has no arguments. `a || b` is read as CONCAT(a, b). `distinct`: `COUNT(DISTINCT x)`. */
export interface Call {
  readonly kind: "call";
  readonly name: string;
  readonly args: readonly Expression[];
  readonly distinct?: true;
}

export type Expression =
  | Literal
  | ColumnReference
  | Call
  /** `?` and `$1` are numbered from 1; `:name` keeps its case. Values take their place before planning. */
  | { readonly kind: "parameter"; readonly name: number | string }
  /** Only as an argument: `TIMESTAMPADD(HOURS, 1, t)`. */
  | { readonly kind: "unit"; readonly unit: TimeUnit }
  /** Only as an argument. */
  | { readonly kind: "lambda"; readonly parameters: readonly string[]; readonly body: Expression }
  | { readonly kind: "sign"; readonly operator: "+" | "-"; readonly operand: Expression }
  | {
      readonly kind: "arithmetic";
      readonly operator: ArithmeticOperator;
      readonly left: Expression;
      readonly right: Expression;
    }
  | {
      readonly kind: "comparison";
      readonly operator: ComparisonOperator;
      readonly left: Expression;
      readonly right: Expression;
    }
  | {
      readonly kind: "logical";
      readonly operator: "AND" | "OR";
      readonly left: Expression;
      readonly right: Expression;
    }
  /** NOT BETWEEN, NOT IN and NOT LIKE are read as NOT around the plain form. */
  | { readonly kind: "not"; readonly operand: Expression }
  | { readonly kind: "isNull"; readonly operand: Expression; readonly negated: boolean }
  | {
      readonly kind: "between";
      readonly operand: Expression;
      readonly low: Expression;
      readonly high: Expression;
    }
  | { readonly kind: "in"; readonly operand: Expression; readonly list: readonly Expression[] }
  | {
      readonly kind: "like";
      readonly operand: Expression;
      readonly pattern: Expression;
      readonly escape?: string;
    }
  /** With `operand`, each `when` is a value to compare it with. */
  | {
      readonly kind: "case";
      readonly operand?: Expression;
      readonly branches: readonly Branch[];
      readonly otherwise?: Expression;
    }
  /** `DATE '2020-01-01'` is read as a cast of the string. */
  | { readonly kind: "cast"; readonly operand: Expression; readonly type: TypeSyntax }
  | { readonly kind: "array"; readonly items: readonly Expression[] }
  | {
      readonly kind: "map";
      readonly entries: readonly { readonly key: Expression; readonly value: Expression }[];
    }
  | {
      readonly kind: "struct";
      readonly fields: readonly { readonly name: string; readonly value: Expression }[];
    }
  | { readonly kind: "subscript"; readonly base: Expression; readonly index: Expression }
  /** `base->name` */
  | { readonly kind: "field"; readonly base: Expression; readonly name: string }
  /** The next three are for pull queries alone. `subquery` gives one value. */
  | { readonly kind: "subquery"; readonly query: Query }
  | { readonly kind: "exists"; readonly query: Query }
  | { readonly kind: "inQuery"; readonly operand: Expression; readonly query: Query };

export interface Branch {
  readonly when: Expression;
  readonly result: Expression;
}

export type SelectItem =
  | { readonly kind: "expression"; readonly expression: Expression; readonly alias?: string }
  /** `*`, or `source.*` */
  | { readonly kind: "all"; readonly source?: string }
  /** `base->*` */
  | { readonly kind: "fields"; readonly base: Expression };

export type Relation =
  | { readonly kind: "source"; readonly name: string; readonly alias?: string }
  | { readonly kind: "subquery"; readonly query: Query; readonly alias?: string };

/** `FROM a, b` is read as a cross join, the only kind without `on`. */
export interface Join {
  readonly type: "inner" | "left" | "right" | "full" | "cross";
  readonly relation: Relation;
  readonly within?: Within;
  readonly on?: Expression;
}

/** How long before and after a left record the right one may lie. */
export interface Within {
  readonly beforeMs: number;
  readonly afterMs: number;
  readonly graceMs?: number;
}

export type WindowSyntax = (
  | { readonly kind: "tumbling"; readonly sizeMs: number }
  | { readonly kind: "hopping"; readonly sizeMs: number; readonly advanceMs: number }
  | { readonly kind: "session"; readonly gapMs: number }
) & { readonly retentionMs?: number; readonly graceMs?: number };

export interface Ordering {
  readonly expression: Expression;
  readonly descending: boolean;
  readonly nulls?: "first" | "last";
}

/** A SELECT. A list is empty where its clause is absent. */
export interface Query {
  readonly with: readonly { readonly name: string; readonly query: Query }[];
  readonly distinct: boolean;
  readonly select: readonly SelectItem[];
  readonly from: Relation;
  readonly joins: readonly Join[];
  readonly window?: WindowSyntax;
  readonly where?: Expression;
  readonly groupBy: readonly Expression[];
  readonly partitionBy: readonly Expression[];
  readonly having?: Expression;
  readonly orderBy: readonly Ordering[];
  /** A SELECT statement with EMIT is a push query, one without is a pull query. */
  readonly emit?: "changes" | "final";
  /** An integer literal that is not negative, or a parameter; so is `offset`. */
  readonly limit?: Expression;
  readonly offset?: Expression;
}

export interface ColumnSyntax extends FieldSyntax {
  readonly role: "value" | "key" | "primary key" | "headers" | "header";
  /** With the role `header`: its key. */
  readonly header?: string;
}

/** WITH (...). Names are upper case. A number that is no safe integer is its text. */
export type Properties = Readonly<Record<string, string | number | boolean | null>>;

export type SourceKind = "stream" | "table";

interface Creation {
  readonly name: string;
  readonly orReplace: boolean;
  readonly ifNotExists: boolean;
  readonly properties: Properties;
}

/** CREATE [SOURCE] STREAM|TABLE over a topic. `readOnly`: with SOURCE. */
export interface CreateSource extends Creation {
  readonly kind: "createSource";
  readonly source: SourceKind;
  readonly readOnly: boolean;
  readonly columns: readonly ColumnSyntax[];
}

/** CREATE STREAM|TABLE|VIEW .. [INDEX (..)]* AS SELECT. A view is a table without a topic. */
export interface CreateAs extends Creation {
  readonly kind: "createAs";
  readonly source: SourceKind | "view";
  readonly indexes: readonly (readonly string[])[];
  readonly query: Query;
}

export interface InsertSelect {
  readonly kind: "insertSelect";
  readonly target: string;
  readonly properties: Properties;
  readonly query: Query;
}

/** `columns` is empty where none are named. */
export interface InsertValues {
  readonly kind: "insertValues";
  readonly target: string;
  readonly columns: readonly string[];
  readonly rows: readonly (readonly Expression[])[];
}

export interface DropSource {
  readonly kind: "dropSource";
  readonly source: SourceKind | "view";
  readonly name: string;
  readonly ifExists: boolean;
  readonly deleteTopic: boolean;
  readonly cascade: boolean;
}

export interface AlterSource {
  readonly kind: "alterSource";
  readonly source: SourceKind;
  readonly name: string;
  readonly add: readonly FieldSyntax[];
}

/** What SHOW and LIST can list. */
export const listings = [
  "properties",
  "topics",
  "all topics",
  "streams",
  "tables",
  "views",
  "functions",
  "connectors",
  "source connectors",
  "sink connectors",
  "connector plugins",
  "types",
  "variables",
  "queries",
] as const;

export type Statement =
  | { readonly kind: "select"; readonly query: Query }
  | CreateSource
  | CreateAs
  | InsertSelect
  | InsertValues
  | DropSource
  | AlterSource
  | {
      readonly kind: "createType";
      readonly name: string;
      readonly ifNotExists: boolean;
      readonly type: TypeSyntax;
    }
  | { readonly kind: "dropType"; readonly name: string; readonly ifExists: boolean }
  /** Names of a connector's properties keep their case. */
  | {
      readonly kind: "createConnector";
      readonly direction: "source" | "sink";
      readonly name: string;
      readonly ifNotExists: boolean;
      readonly properties: Properties;
    }
  | { readonly kind: "dropConnector"; readonly name: string; readonly ifExists: boolean }
  /** `DESCRIBE STREAMS` and `DESCRIBE TABLES` are read as SHOW .. EXTENDED. */
  | { readonly kind: "show"; readonly what: (typeof listings)[number]; readonly extended: boolean }
  | {
      readonly kind: "describe";
      readonly what: "source" | "function" | "connector";
      readonly name: string;
      readonly extended: boolean;
    }
  | { readonly kind: "explain"; readonly statement: Statement }
  | { readonly kind: "explainQuery"; readonly id: string }
  /** A topic's name keeps its case. */
  | {
      readonly kind: "print";
      readonly topic: string;
      readonly fromBeginning: boolean;
      readonly interval?: number;
      readonly limit?: number;
    }
  /** Without `id`: ALL. */
  | { readonly kind: "terminate" | "pause" | "resume"; readonly id?: string }
  /** `define` and `undefine` are for variables, whose names keep their case; the others for properties. */
  | {
      readonly kind: "set" | "alterSystem" | "define";
      readonly name: string;
      readonly value: string;
    }
  | { readonly kind: "unset" | "undefine"; readonly name: string }
  | {
      readonly kind: "assertTopic";
      readonly exists: boolean;
      readonly topic: string;
      readonly properties: Properties;
      readonly timeoutMs?: number;
    }
  | {
      readonly kind: "assertSchema";
      readonly exists: boolean;
      readonly subject?: string;
      readonly id?: number;
      readonly timeoutMs?: number;
    }
  /** The last three stand in test scripts. `tombstone`: ASSERT NULL VALUES .. KEY (..). */
  | {
      readonly kind: "assertValues";
      readonly target: string;
      readonly tombstone: boolean;
      readonly columns: readonly string[];
      readonly values: readonly Expression[];
    }
  | {
      readonly kind: "assertSource";
      readonly source: SourceKind;
      readonly name: string;
      readonly columns: readonly ColumnSyntax[];
      readonly properties: Properties;
    }
  | { readonly kind: "runScript"; readonly path: string };
