// The transforms that a connector's configuration names, one after the other:
//
//   transforms=route                       predicates=gone
//   transforms.route.type=RegexRouter      predicates.gone.type=RecordIsTombstone
//   transforms.route.regex=...             transforms.route.predicate=gone, transforms.route.negate=true
//
// A type is a Java class's name, with or without its package, or the name of a function of one's own.

import { messageOf } from "../../errors.ts";
import { bool, ConfigError, list, parseConfig, text, type RawConfig } from "../config.ts";
import { DataError, type ConnectRecord } from "../data.ts";
import { problemsOf, warnOfOthers, type Problem, type Warn } from "../problems.ts";
import { cast } from "./cast.ts";
import * as fields from "./fields.ts";
import { dropHeaders, headerFrom, insertHeader } from "./headers.ts";
import { extractNewRecordState } from "./new-record-state.ts";
import { filter, predicates, regexRouter } from "./routing.ts";
import { timestampConverter, timestampRouter } from "./timestamps.ts";
import { refuseSetting, type Definition, type Transform } from "./transform.ts";

/** `settings`: those below `transforms.NAME.`. null drops the record. It must not change what it is given. */
export type OwnTransform = (record: ConnectRecord, settings: RawConfig) => ConnectRecord | null;

export interface ChainContext {
  readonly own?: ((type: string) => OwnTransform | undefined) | undefined;
  /** Hears of settings that have no effect. */
  readonly warn?: Warn | undefined;
}

export interface Chain {
  /** null: it was dropped. Members that are not a ConnectRecord's are kept. Throws TransformError. */
  apply<R extends ConnectRecord>(record: R): R | null;
}

export class TransformError extends DataError {
  /** The transform's type, as it was given. */
  readonly className: string;

  constructor({ alias, type }: Step, cause: unknown) {
    const why = messageOf(cause);
    super(`The transform ${alias} (${type}) cannot take the record: ${why}`, { cause });
    this.className = type;
  }
}

export const transforms: Readonly<Record<string, Definition<Transform>>> = {
  Cast: cast,
  DropHeaders: dropHeaders,
  ExtractField: fields.extractField,
  ExtractNewRecordState: extractNewRecordState,
  Filter: filter,
  Flatten: fields.flatten,
  HeaderFrom: headerFrom,
  HoistField: fields.hoistField,
  InsertField: fields.insertField,
  InsertHeader: insertHeader,
  MaskField: fields.maskField,
  RegexRouter: regexRouter,
  ReplaceField: fields.replaceField,
  SetSchemaMetadata: fields.setSchemaMetadata,
  TimestampConverter: timestampConverter,
  TimestampRouter: timestampRouter,
  ValueToKey: fields.valueToKey,
};

/** Confluent and Debezium have a Filter of their own, which must not be taken for Kafka's: that one drops everything. */
const packages =
  /^(org\.apache\.kafka\.connect\.transforms\.(predicates\.)?|io\.debezium\.transforms\.(?=ExtractNew))/;

/** Classes that pasted configurations often name, and what does their work here. */
const substitutes: Readonly<Record<string, string | undefined>> = {
  "io.debezium.transforms.UnwrapFromEnvelope": "its name is ExtractNewRecordState now",
  "io.debezium.transforms.ByLogicalTableRouter":
    "RegexRouter renames topics, but adds nothing to the keys",
  "io.confluent.connect.transforms.TombstoneHandler":
    "use Filter with the predicate RecordIsTombstone",
};

const stepSettings = {
  type: text({ required: true, doc: "The class." }),
  predicate: text({ doc: "The transform is only for records that this predicate holds for." }),
  negate: bool({ default: false, doc: "For those that it does not hold for." }),
};

const names = { transforms: list({ doc: "In their order." }), predicates: list({ doc: "" }) };

interface Step {
  readonly alias: string;
  readonly type: string;
  readonly transform: Transform;
}

/** Throws ConfigError. */
export function chainOf(config: RawConfig, context: ChainContext = {}): Chain {
  const steps = parseConfig(names, config).transforms.map((alias) =>
    stepOf(alias, config, context),
  );
  return {
    apply<R extends ConnectRecord>(given: R) {
      let record: ConnectRecord | null = given;
      for (const step of steps) {
        try {
          record = step.transform(record);
        } catch (thrown) {
          throw new TransformError(step, thrown);
        }
        if (record === null) return null;
      }
      return record as R;
    },
  };
}

/** What is wrong with the settings of all transforms and their predicates. No I/O. */
export function transformProblems(config: RawConfig, { own }: ChainContext = {}): Problem[] {
  const aliases = parseConfig(names, config).transforms;
  return aliases.flatMap((alias) => problemsOf(() => stepOf(alias, config, { own })));
}

function stepOf(alias: string, config: RawConfig, { own, warn }: ChainContext): Step {
  const prefix = `transforms.${alias}.`;
  const { type, predicate, negate } = parseConfig(stepSettings, config, prefix);
  const given = own?.(type);
  const transform = given
    ? ownTransform(given, below(config, prefix))
    : make(transforms, config, { prefix, warn });
  if (predicate === null) return { alias, type, transform };
  if (!parseConfig(names, config).predicates.includes(predicate))
    refuseSetting(`${prefix}predicate`, `must be named in predicates, got ${predicate}`);
  const holds = make(predicates, config, { prefix: `predicates.${predicate}.`, warn });
  return { alias, type, transform: (one) => (holds(one) === negate ? one : transform(one)) };
}

function make<Made>(
  known: Readonly<Record<string, Definition<Made>>>,
  config: RawConfig,
  place: { readonly prefix: string; readonly warn: Warn | undefined },
): Made {
  const { prefix } = place;
  const { type } = parseConfig(stepSettings, config, prefix);
  const [name, side] = type.replace(packages, "").split("$");
  if (Object.hasOwn(substitutes, type))
    refuseSetting(`${prefix}type`, `cannot be ${type}: ${substitutes[type]}`);
  if (!Object.hasOwn(known, name)) {
    const own = prefix.startsWith("transforms.") ? ", or a file in --plugins" : "";
    refuseSetting(
      `${prefix}type`,
      `must be one of ${Object.keys(known).join(", ")}${own}, got ${type}`,
    );
  }
  const definition = known[name];
  if (definition.sided ? side !== "Key" && side !== "Value" : side !== undefined)
    refuseSetting(
      `${prefix}type`,
      `must be ${definition.sided ? `${name}$Key or ${name}$Value` : name}`,
    );
  warnOfOthers({ ...stepSettings, ...definition.settings }, config, place);
  const settings = parseConfig(definition.settings, config, prefix);
  try {
    return definition.make(settings, side === "Key" ? "key" : "value", (message) =>
      place.warn?.(`${prefix}type`, `${prefix}type: ${name} ${message}`),
    );
  } catch (thrown) {
    if (!(thrown instanceof ConfigError)) throw thrown;
    const key = prefix + Object.keys(thrown.errors)[0];
    throw new ConfigError({ [key]: [prefix + thrown.message] });
  }
}

function ownTransform(transform: OwnTransform, settings: RawConfig): Transform {
  return (record) => {
    const made: Partial<ConnectRecord> | null | undefined = transform(record, settings);
    if (made === null) return null;
    if (typeof made?.topic !== "string" || made.value === undefined)
      throw new DataError("it must return a record with a topic and a value, or null, and at once");
    // What the task has put on the record, such as its origin, outlives a function that makes a new one.
    return { ...record, ...nothing, ...made };
  };
}

const nothing = {
  partition: undefined,
  key: undefined,
  keySchema: undefined,
  valueSchema: undefined,
  timestamp: undefined,
  headers: undefined,
};

function below(config: RawConfig, prefix: string): RawConfig {
  const own = Object.entries(config).filter(([key]) => key.startsWith(prefix));
  return Object.fromEntries(own.map(([key, value]) => [key.slice(prefix.length), value]));
}
