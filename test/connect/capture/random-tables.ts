// Tables with columns of many types, and random transactions on them, in the SQL of PostgreSQL and of MySQL.

import type { Stream } from "../../world/random.ts";

/** A column's declaration, and values for it as SQL. */
type Kind = readonly [declaration: string, ...values: string[]];

const texts = ["''", "'plain'", `'it''s "ü" 😀'`, "'two\nlines, {and} more'"];
const shared: readonly Kind[] = [
  ["smallint", "-32768", "0", "32767"],
  ["int", "-2147483648", "7", "2147483647"],
  ["bigint", "-9223372036854775808", "9007199254740993", "12"],
  ["decimal(10,2)", "12.5", "-0.01", "99999999.99", "0"],
  ["decimal(38,10)", "1234567890123456789012345678.0123456789", "-128"],
  ["double precision", "0.1", "-1.7976931348623157e308", "1e-300", "3"],
  ["varchar(40)", ...texts],
  ["char(6)", "'ab'", "'abcdef'"],
  ["text", ...texts],
  ["date", "'2026-01-02'", "'1969-12-31'", "'1600-02-29'", "'9999-12-31'"],
  ["time(6)", "'10:11:12.123456'", "'00:00:00'", "'23:59:59.9'"],
  ["time(3)", "'10:11:12.123'"],
  ["int not null default 42", "1"],
  ["int not null", "5"],
  ["varchar(9) not null", "'needed'"],
  ["varchar(9) default 'it''s'", "'own'"],
  ["decimal(6,2) not null default 1.5", "2.25"],
  ["date not null default '2001-02-03'", "'2026-01-02'"],
  ["bit(1)", "b'1'", "b'0'"],
  ["bit(12)", "b'101000000011'", "b'000000000001'"],
];

const timestamps = [
  "'2026-01-02 10:11:12.123456'",
  "'1969-12-31 23:59:59.5'",
  "'9999-12-31 23:59:59'",
];

export const postgresKinds: readonly Kind[] = [
  ...shared,
  ["boolean", "true", "false"],
  ["boolean not null default true", "false"],
  ["bigserial", "default"],
  ["real", "0.1", "-3.4e38", "'NaN'", "'Infinity'"],
  ["numeric", "1.2300", "100", "-0.000001", "123456789012345678901234567890.5"],
  ["money", "1234.56", "-0.5"],
  ["bytea", "'\\x'", "'\\x00ff10fbff'"],
  ["varbit(20)", "b'1'", "b'1000000001'"],
  ["timestamp", ...timestamps, "'infinity'", "'-infinity'"],
  ["timestamp(3)", ...timestamps],
  ["timestamp not null default now()", timestamps[0]],
  [
    "timestamptz",
    "'2026-01-02 10:11:12.123456+02'",
    "'2026-01-02 10:11:12.5Z'",
    "'1900-01-01 00:00Z'",
    "'infinity'",
  ],
  ["timestamptz(0)", "'2026-01-02 10:11:12+05:30'"],
  ["timestamptz not null default now()", "'2026-01-02 10:11:12Z'"],
  ["timetz", "'10:11:12.5+02'", "'01:00:00+05:30'", "'23:00:00.000001-03'"],
  ["interval", "'1 year 2 months 3 days 04:05:06.789'", "'-1 day +02:00'", "'-00:00:01.5'", "'0'"],
  ["json", `'{"b": 1,  "a": [true]}'`],
  ["jsonb", `'{"b": 1,  "a": [true]}'`, "'null'"],
  ["jsonb not null default '{}'", "'[1]'"],
  ["xml", "'<a>b</a>'"],
  ["uuid", "'6f1e2a3b-0000-4000-8000-000000000001'"],
  ["uuid not null default gen_random_uuid()", "default"],
  ["inet", "'10.0.0.1'", "'::1/64'"],
  ["cidr", "'10.0.0.0/8'"],
  ["macaddr", "'08:00:2b:01:02:03'"],
  ["int4range", "'[1,5)'", "'empty'"],
  ["tstzrange", "'[2026-01-02 10:00Z,)'"],
  ["point", "'(1.5,-2)'"],
  ["oid", "4000000000"],
  ["mood", "'sad'", "'very glad'"],
  ["mood not null default 'sad'", "'very glad'"],
  ["price", "3.5"],
  ["citext", "'MiXed'"],
  ["ltree", "'a.b.c'"],
  ["hstore", `'a=>1'`, `'"x \\"y"=>NULL'`, "''"],
  ["tsvector", "'a fat cat'"],
  ["int[]", "'{1,NULL,3}'", "'{}'"],
  ["bigint[]", "'{9007199254740993}'"],
  ["text[]", `ARRAY['a b', NULL, 'NULL', '', 'q"\\,}']`],
  ["boolean[]", "'{t,f}'"],
  ["float8[]", "'{0.5,-1}'"],
  ["numeric(6,2)[]", "'{1.5,-2}'"],
  ["date[]", "'{2026-01-02}'"],
  ["timestamp[]", "'{2026-01-02 10:11:12.123456}'"],
  ["timestamptz[]", "'{2026-01-02 10:11:12.123456Z}'"],
  ["uuid[]", "'{6f1e2a3b-0000-4000-8000-000000000001}'"],
  ["jsonb[]", `ARRAY['{"a": 1}'::jsonb]`],
  ["mood[]", `'{sad,"very glad"}'`],
];

export const mysqlKinds: readonly Kind[] = [
  ...shared,
  ["tinyint", "-128", "127"],
  ["tinyint(1)", "1", "0"],
  ["tinyint unsigned", "255"],
  ["smallint unsigned", "65535"],
  ["mediumint", "-8388608", "8388607"],
  ["mediumint unsigned", "16777215"],
  ["int unsigned", "4294967295"],
  ["bigint unsigned", "9223372036854775807", "3"],
  ["float", "0.1", "-12345.5", "0"],
  ["varchar(20) character set latin1", "'grüß €'"],
  ["longtext", ...texts],
  ["binary(4)", "x'01020304'", "x'01'"],
  ["varbinary(9)", "x''", "x'00ff10fbff'"],
  ["blob", "x'00ff'"],
  ["enum('sad','very glad')", "'sad'", "'very glad'"],
  ["enum('a','b') not null default 'b'", "'a'"],
  ["set('a','b','c')", "''", "'a,c'"],
  ["year", "1901", "2155"],
  ["time", "'-838:59:59'", "'838:59:59'", "'00:00:01'"],
  ["time(2)", "'-01:02:03.45'", "'-00:00:00.5'"],
  ["datetime", "'2026-01-02 10:11:12'", "'1000-01-01 00:00:00'"],
  ["datetime(3)", "'2026-01-02 10:11:12.123'", "'1969-12-31 23:59:59.5'"],
  ["datetime(6)", ...timestamps],
  ["datetime not null default current_timestamp", "'2026-01-02 10:11:12'"],
  ["timestamp null", "'2026-01-02 10:11:12'"],
  ["timestamp(6) null", "'2026-01-02 10:11:12.5'", "'2037-01-02 10:11:12.123456'"],
  ["timestamp not null default current_timestamp", "'2026-01-02 10:11:12'"],
  ["json", `'{"b": 1.5, "a": [true, "x, y: z"]}'`, "'[]'"],
];

export class RandomTable {
  readonly name: string;
  readonly #kinds: readonly Kind[];
  readonly #random: Stream;
  #ids: number[] = [];
  #nextId = 1;

  constructor(name: string, kinds: readonly Kind[], random: Stream) {
    this.name = name;
    this.#kinds = kinds;
    this.#random = random;
  }

  create(): string {
    const columns = this.#kinds.map(([declaration], at) => `${this.#column(at)} ${declaration}`);
    return `CREATE TABLE ${this.name} (id int PRIMARY KEY, ${columns.join(", ")})`;
  }

  insert(): string {
    this.#ids.push(this.#nextId);
    return `INSERT INTO ${this.name} VALUES (${this.#nextId++}, ${this.#kinds.map((_, at) => this.#value(at)).join(", ")})`;
  }

  /** An insert, an update of columns, of several rows or of a key, or a delete. */
  change(): string {
    const draw = this.#random.next();
    if (draw < 0.35 || this.#ids.length === 0) return this.insert();
    const id = this.#random.pick(this.#ids);
    if (draw < 0.8) {
      const places = this.#random.some([...this.#kinds.keys()], 3);
      const settings = places.map((at) => `${this.#column(at)} = ${this.#value(at)}`);
      return `UPDATE ${this.name} SET ${settings.join(", ")} WHERE id BETWEEN ${id} AND ${id + this.#random.below(3)}`;
    }
    this.#ids = this.#ids.filter((other) => other !== id);
    if (draw < 0.9) return `DELETE FROM ${this.name} WHERE id = ${id}`;
    this.#ids.push(this.#nextId);
    return `UPDATE ${this.name} SET id = ${this.#nextId++} WHERE id = ${id}`;
  }

  #column(at: number): string {
    return `c${at}_${this.#kinds[at][0].replaceAll(/\W+/g, "_").slice(0, 30)}`;
  }

  #value(at: number): string {
    const [declaration, ...values] = this.#kinds[at];
    const mayBeNull = !/not null|serial/.test(declaration);
    return mayBeNull && this.#random.chance(0.15) ? "NULL" : this.#random.pick(values);
  }
}

/** One to five changes; one in ten is rolled back. */
export function randomTransaction(tables: readonly RandomTable[], random: Stream): string {
  const changes = Array.from({ length: random.between(1, 5) }, () => random.pick(tables).change());
  return ["BEGIN", ...changes, random.chance(0.1) ? "ROLLBACK" : "COMMIT"].join(";\n");
}
