// Functions of numbers.

import type { Decimal } from "decimal.js";
import { truncated } from "../cast.ts";
import { Exact, rounded, widest } from "../decimal.ts";
import { fail } from "../errors.ts";
import { decimal, precisionMax, type DecimalType, type SqlType, type Value } from "../types.ts";
import { long, quoted, type Long } from "../values.ts";
import {
  extremeOf,
  forTypes,
  likeFirst,
  scalar,
  type Computation,
  type Computations,
  type Recipe,
  type Site,
} from "./definition.ts";

const ofDouble = (name: string, description: string, compute: (x: number) => number) =>
  scalar(name, description, { "x DOUBLE -> DOUBLE": compute });

const radians = (degrees: number): number => degrees * (Math.PI / 180);

export const numbers = [
  scalar("ABS", "The absolute value.", {
    "x INTEGER -> INTEGER": (x: number) => Math.abs(x) | 0,
    "x BIGINT -> BIGINT": (x: Long) =>
      typeof x === "number" ? Math.abs(x) : long(x < 0n ? -x : x),
    "x DECIMAL -> DECIMAL": { returns: likeFirst, make: () => (x: string) => x.replace("-", "") },
    "x DOUBLE -> DOUBLE": Math.abs,
  }),
  ofDouble("ACOS", "The inverse cosine, in radians.", Math.acos),
  ofDouble("ASIN", "The inverse sine, in radians.", Math.asin),
  ofDouble("ATAN", "The inverse tangent, in radians.", Math.atan),
  scalar("ATAN2", "The angle of the point (x, y), in radians.", {
    "y DOUBLE, x DOUBLE -> DOUBLE": Math.atan2,
  }),
  ofDouble("CBRT", "The cube root.", Math.cbrt),
  scalar(
    "CEIL",
    "The least whole number that is not below x.",
    toWhole(Math.ceil, Exact.ROUND_CEIL),
  ),
  ofDouble("COS", "The cosine of radians.", Math.cos),
  ofDouble("COSH", "The hyperbolic cosine.", Math.cosh),
  ofDouble("COT", "The cotangent of radians.", (x) => 1 / Math.tan(x)),
  ofDouble("DEGREES", "Radians as degrees.", (x) => x * (180 / Math.PI)),
  ofDouble("EXP", "e to the power of x.", Math.exp),
  scalar(
    "FLOOR",
    "The greatest whole number that is not above x.",
    toWhole(Math.floor, Exact.ROUND_FLOOR),
  ),
  scalar(
    "GEO_DISTANCE",
    "The distance over the Earth between two places, in 'KM' unless the unit is 'MILES'.",
    {
      "lat1 DOUBLE, lon1 DOUBLE, lat2 DOUBLE, lon2 DOUBLE, unit? STRING -> DOUBLE": {
        takesNulls: true,
        make: () => distance,
      },
    },
  ),
  scalar("GREATEST", "The greatest argument that is not null.", extreme(1)),
  scalar("LEAST", "The least argument that is not null.", extreme(-1)),
  ofDouble("LN", "The natural logarithm.", Math.log),
  scalar("LOG", "The logarithm to a base; the natural one without.", {
    "x DOUBLE -> DOUBLE": Math.log,
    "base DOUBLE, x DOUBLE -> DOUBLE": (base: number, x: number) =>
      base <= 0 || base === 1 ? NaN : Math.log(x) / Math.log(base),
  }),
  scalar("PI", "3.14159...", { "-> DOUBLE": () => Math.PI }),
  scalar("POWER", "The base to the power of the exponent.", {
    "base DOUBLE, exponent DOUBLE -> DOUBLE": Math.pow,
  }),
  ofDouble("RADIANS", "Degrees as radians.", radians),
  scalar("RANDOM", "A random number from 0 up to, but without, 1.", {
    "-> DOUBLE": {
      make:
        ({ clock }) =>
        () =>
          clock.random(),
    },
  }),
  scalar(
    "ROUND",
    "Rounds to a number of places, 0 unless given; a half goes towards the greater number.",
    toPlaces(Math.round, Exact.ROUND_HALF_CEIL),
  ),
  scalar("SIGN", "-1, 0 or 1.", { "x DOUBLE -> INTEGER": (x: number) => Math.sign(x) | 0 }),
  ofDouble("SIN", "The sine of radians.", Math.sin),
  ofDouble("SINH", "The hyperbolic sine.", Math.sinh),
  ofDouble("SQRT", "The square root.", Math.sqrt),
  ofDouble("TAN", "The tangent of radians.", Math.tan),
  ofDouble("TANH", "The hyperbolic tangent.", Math.tanh),
  scalar(
    "TRUNC",
    "Cuts off behind a number of places, 0 unless given.",
    toPlaces(Math.trunc, Exact.ROUND_DOWN),
  ),
];

function toWhole(round: (x: number) => number, mode: Decimal.Rounding): Computations {
  return {
    ...forTypes("INTEGER BIGINT", "x # -> #", (x: Long) => x),
    "x DECIMAL -> DECIMAL": { returns: withCarry(likeFirst, mode), make: decimalRounding(mode) },
    "x DOUBLE -> DOUBLE": round,
  };
}

function toPlaces(round: (x: number) => number, mode: Decimal.Rounding): Computations {
  return {
    "x BIGINT -> BIGINT": (x: Long) => x,
    "x DECIMAL -> DECIMAL": { returns: withCarry(wholeType, mode), make: decimalRounding(mode) },
    "x DOUBLE -> BIGINT": (x: number) => truncated(round(x)),
    "x DECIMAL, places INTEGER -> DECIMAL": {
      returns: withCarry(([x]) => (x.kind === "DECIMAL" ? x : decimal(1, 0)), mode),
      make: decimalRounding(mode),
    },
    "x DOUBLE, places INTEGER -> DOUBLE": (x: number, places: number) =>
      new Exact(x).toNearest(unitAt(places), mode).toNumber() + 0,
  };
}

function wholeType([type]: readonly SqlType[]) {
  const { precision, scale } = type as DecimalType;
  return decimal(Math.max(1, precision - scale), 0);
}

/** One digit more, since 99.99 rounds to 100: a value beyond its type can be neither written as AVRO nor read by the next query. */
function withCarry(typeOf: (types: readonly SqlType[]) => SqlType, mode: Decimal.Rounding) {
  if (mode === Exact.ROUND_DOWN) return typeOf;
  return (types: readonly SqlType[]) => {
    const { precision, scale } = typeOf(types) as DecimalType;
    return decimal(Math.min(precisionMax, precision + 1), scale);
  };
}

function decimalRounding(mode: Decimal.Rounding): (site: Site) => Computation {
  return ({ result }) =>
    (x: string, places = 0) =>
      new Exact(x).toNearest(unitAt(places), mode).toFixed((result as DecimalType).scale);
}

const unitAt = (places: number): string =>
  `1e${-Math.max(-precisionMax, Math.min(precisionMax, places))}`;

function extreme(sign: 1 | -1): Computations {
  const make = ({ result }: Site) => {
    const better = extremeOf(result, sign);
    return (...values: Value[]) => {
      const best = values.reduce(better, null);
      const isScaled = best !== null && result.kind === "DECIMAL";
      return isScaled ? rounded(new Exact(best as string), result) : best;
    };
  };
  const recipe: Recipe<Computation> = { takesNulls: true, make };
  const signature = "first #, others... # -> #";
  return {
    ...forTypes("INTEGER BIGINT", signature, recipe),
    ...forTypes("DECIMAL", signature, { ...recipe, returns: widestType }),
    ...forTypes("DOUBLE STRING BYTES DATE TIME TIMESTAMP", signature, recipe),
  };
}

function widestType(types: readonly SqlType[]) {
  return types.filter((type) => type.kind === "DECIMAL").reduce(widest);
}

/** The haversine formula. */
function distance(...args: [number, number, number, number, (string | null)?]): number | null {
  const [lat1, lon1, lat2, lon2, given] = args;
  if (args.slice(0, 4).includes(null)) return null;
  if (
    Math.max(Math.abs(lat1), Math.abs(lat2)) > 90 ||
    Math.max(Math.abs(lon1), Math.abs(lon2)) > 180
  )
    fail("invalid_value", "A latitude must lie within 90 degrees of 0, a longitude within 180");
  const unit = given?.trim().toLowerCase() || "km";
  if (!/^(?:km|kilomet(?:er|re)s?|mi|miles?)$/.test(unit))
    fail("invalid_value", `The unit of a distance must be KM or MILES, got ${quoted(unit)}`);
  const across = haversine(lon2 - lon1) * Math.cos(radians(lat1)) * Math.cos(radians(lat2));
  const angle = 2 * Math.asin(Math.sqrt(haversine(lat2 - lat1) + across));
  return angle * (unit.startsWith("m") ? 3959 : 6371);
}

const haversine = (degrees: number): number => Math.sin(radians(degrees) / 2) ** 2;
