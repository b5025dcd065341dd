// Why one Avro schema cannot read another's data: the specification's "Schema Resolution", with the names and paths that
// Java's SchemaCompatibility gives. Each pair of types is compared once, so the cost is at most their product.

import { InvalidSchema, type CompareOptions, type Incompatibility, type Pair } from "../format.ts";
import { reasonsMax } from "../work-limit.ts";
import {
  nameOf,
  simpleName,
  type AvroEnum,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  type NamedType,
} from "./schema.ts";

const pairsMax = 500_000;
const depthMax = 1_000;

/** What else a reader of each type can read. */
const promotions: Partial<Record<AvroType["kind"], readonly AvroType["kind"][]>> = {
  long: ["int"],
  float: ["int", "long"],
  double: ["int", "long", "float"],
  bytes: ["string"],
  string: ["bytes"],
};

const rules = {
  NAME_MISMATCH: ({ wanted, found }, reader, writer) =>
    `is named ${wanted} in the ${reader} schema and ${found} in the ${writer} schema; keep the name${reader === "new" ? ", or list the old one in aliases" : ""}`,
  FIXED_SIZE_MISMATCH: ({ wanted, found }, reader, writer) =>
    `has ${wanted} bytes in the ${reader} schema and ${found} in the ${writer} schema; the size of a fixed cannot change`,
  MISSING_ENUM_SYMBOLS: ({ found }, reader, writer) =>
    `may be ${found} in the ${writer} schema, but the enum in the ${reader} schema has no such symbol and no default`,
  READER_FIELD_MISSING_DEFAULT_VALUE: (_, reader, writer) =>
    `in the ${reader} schema has no default value and is missing in the ${writer} schema; ${reader === "new" ? "give it a default" : "give it a default in one version before you remove it"}`,
  TYPE_MISMATCH: ({ wanted, found }, reader, writer) =>
    `is ${wanted} in the ${reader} schema, which cannot read the ${found} of the ${writer} schema`,
  MISSING_UNION_BRANCH: ({ found }, reader, writer) =>
    `is a union in the ${reader} schema with no branch that can read the ${found} of the ${writer} schema`,
  twoSources: ({ found }, reader, writer) =>
    `in the ${reader} schema stands for both ${found} of the ${writer} schema; an alias must not name a field that is written beside it`,
} satisfies Record<string, (facts: Facts, reader: string, writer: string) => string>;

interface Facts {
  /** What the reader has, and what the writer has. */
  readonly wanted?: string | number;
  readonly found?: string | number;
  /** In Java's words. */
  readonly info: string;
}

interface Reason extends Facts {
  readonly type: keyof typeof rules;
  /** The rule for the sentence, where Java's type misleads. */
  readonly toldAs?: keyof typeof rules;
  /** From the pair that was compared. */
  readonly path: string;
  /** Names of the fields on the way, with dots. */
  readonly field?: string | undefined;
  /** Why a union's branch of the same name cannot read it. */
  readonly cause?: Reason | undefined;
}

/** At most 100 reasons. Throws InvalidSchema when the schemas are too large to compare. */
export function compareAvro(pair: Pair<AvroType>, { readerIs }: CompareOptions): Incompatibility[] {
  const rule = (reason: Reason): string => {
    const { type, toldAs = type, cause } = reason;
    const why = cause === undefined ? "" : `: its ${subjectOf(cause)} ${rule(cause)}`;
    return rules[toldAs](reason, readerIs, readerIs === "new" ? "old" : "new") + why;
  };
  return new Resolution().reasons(pair).map((reason) => {
    const path = reason.path || "/";
    const description = `The ${subjectOf(reason)} at path '${path}' ${rule(reason)}`;
    return { errorType: reason.type, path, description, additionalInfo: reason.info };
  });
}

const subjectOf = ({ field }: Reason): string =>
  field === undefined ? "type" : `field '${field}'`;

class Resolution {
  /** By reader and writer. A pair that is under way counts as compatible, which ends recursion. */
  readonly #known = new Map<AvroType, Map<AvroType, readonly Reason[]>>();
  #pairs = 0;
  #depth = 0;

  reasons(pair: Pair<AvroType>): readonly Reason[] {
    const ofReader = this.#known.get(pair.reader) ?? new Map<AvroType, readonly Reason[]>();
    const known = ofReader.get(pair.writer);
    if (known !== undefined) return known;
    if (++this.#pairs > pairsMax || ++this.#depth > depthMax)
      throw new InvalidSchema(
        `Cannot compare more than ${pairsMax} pairs of types, or deeper than ${depthMax}`,
      );
    this.#known.set(pair.reader, ofReader.set(pair.writer, []));
    const reasons = this.#compare(pair).slice(0, reasonsMax);
    ofReader.set(pair.writer, reasons);
    this.#depth -= 1;
    return reasons;
  }

  #compare({ reader, writer }: Pair<AvroType>): readonly Reason[] {
    if (writer.kind === "union")
      return writer.branches.flatMap((branch, i) =>
        this.#below(`/${i}`, { reader, writer: branch }),
      );
    if (reader.kind === "union") return this.#branches({ reader, writer });
    if (reader.kind === "array" && writer.kind === "array")
      return this.#below("/items", { reader: reader.items, writer: writer.items });
    if (reader.kind === "map" && writer.kind === "map")
      return this.#below("/values", { reader: reader.values, writer: writer.values });
    if (reader.kind === "record" && writer.kind === "record")
      return [...names({ reader, writer }), ...this.#fields({ reader, writer })];
    if (reader.kind === "enum" && writer.kind === "enum")
      return [...names({ reader, writer }), ...symbols({ reader, writer })];
    if (reader.kind === "fixed" && writer.kind === "fixed")
      return [...names({ reader, writer }), ...sizes({ reader: reader.size, writer: writer.size })];
    if (reader.kind === writer.kind || promotions[reader.kind]?.includes(writer.kind)) return [];
    const info = `reader type: ${reader.kind.toUpperCase()} not compatible with writer type: ${writer.kind.toUpperCase()}`;
    return [{ type: "TYPE_MISMATCH", path: "", wanted: reader.kind, found: writer.kind, info }];
  }

  #branches({ reader, writer }: Pair<AvroUnion, AvroType>): Reason[] {
    let cause: Reason | undefined;
    for (const branch of reader.branches) {
      // Else a union of n records would cost n * n comparisons.
      const isOther =
        "name" in branch && "name" in writer && names({ reader: branch, writer }).length > 0;
      if (isOther && !this.#known.get(branch)?.has(writer)) continue;
      const [first] = this.reasons({ reader: branch, writer });
      if (first === undefined) return [];
      if (branch.kind === writer.kind && !isOther) cause = first;
    }
    const info = `reader union lacking writer type: ${writer.kind.toUpperCase()}`;
    return [{ type: "MISSING_UNION_BRANCH", path: "", found: nameOf(writer), info, cause }];
  }

  #fields({ reader, writer }: Pair<AvroRecord>): Reason[] {
    const written = new Map(writer.fields.map(({ name, type }) => [name, type]));
    return reader.fields.flatMap(({ name, aliases, type, default: fallback }, i): Reason[] => {
      const sources = [...new Set([name, ...aliases])].filter((one) => written.has(one));
      if (sources.length > 1)
        return [{ ...twoSources(sources), path: `/fields/${i}`, field: name }];
      const other = written.get(sources[0]);
      if (other !== undefined)
        return this.#below(`/fields/${i}/type`, { reader: type, writer: other }, name);
      if (fallback !== undefined) return [];
      // Java holds such an enum against the whole record.
      if (type.kind === "enum" && type.default !== undefined)
        return [
          {
            ...this.#below(`/fields/${i}/type`, { reader: type, writer }, name)[0],
            toldAs: "READER_FIELD_MISSING_DEFAULT_VALUE",
          },
        ];
      return [
        {
          type: "READER_FIELD_MISSING_DEFAULT_VALUE",
          path: `/fields/${i}`,
          field: name,
          info: name,
        },
      ];
    });
  }

  #below(path: string, pair: Pair<AvroType>, field?: string): Reason[] {
    return this.reasons(pair).map((reason) => ({
      ...reason,
      path: path + reason.path,
      field: field && reason.field ? `${field}.${reason.field}` : (field ?? reason.field),
    }));
  }
}

function names({
  reader: { name: wanted, aliases },
  writer: { name: found },
}: Pair<NamedType>): Reason[] {
  if (simpleName(wanted) === simpleName(found) || aliases.includes(found)) return [];
  return [{ type: "NAME_MISMATCH", path: "/name", wanted, found, info: `expected: ${found}` }];
}

/** Java's checker throws here, and its reader too. */
function twoSources([one, other]: readonly string[]): Omit<Reason, "path"> {
  const found = `${one} and ${other}`;
  return { type: "NAME_MISMATCH", toldAs: "twoSources", found, info: `matches ${found}` };
}

function sizes({ reader: wanted, writer: found }: Pair<number>): Reason[] {
  if (wanted === found) return [];
  return [
    {
      type: "FIXED_SIZE_MISMATCH",
      path: "/size",
      wanted,
      found,
      info: `expected: ${found}, found: ${wanted}`,
    },
  ];
}

function symbols({ reader, writer }: Pair<AvroEnum>): Reason[] {
  const known = new Set(reader.symbols);
  const found = writer.symbols
    .filter((symbol) => !known.has(symbol))
    .sort()
    .join(", ");
  if (found === "" || reader.default !== undefined) return [];
  return [{ type: "MISSING_ENUM_SYMBOLS", path: "/symbols", found, info: `[${found}]` }];
}
