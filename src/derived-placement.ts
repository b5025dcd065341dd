// The placement of a topic that Rivulet makes to hold what comes from others: results, changelogs, dead letters.
//
// Promise: pure. No record gets into a region that one of the inputs forbids. Left to others: asking for the inputs, and
// making the topic only where it is missing: who makes it beforehand has named its placement.

import { Fault } from "./errors.ts";

interface Restriction {
  readonly regions: readonly string[];
  /** false: it is the cluster's default. */
  readonly isOwn: boolean;
}

type Configs = readonly Readonly<Record<"name" | "value" | "source", string>>[];

interface Input {
  readonly name: string;
  readonly restriction?: Restriction | undefined;
}

const onlyOf = (configs: Configs) => configs.find(({ name }) => name === "placement.only")!;

/** Of a topic with these configs; undefined: it may lie anywhere. */
export function restrictionOf(configs: Configs): Restriction | undefined {
  const { value, source } = onlyOf(configs);
  return value === "all" ? undefined : { regions: value.split(","), isOwn: source === "topic" };
}

/** What only follows the cluster's default passes nothing on: the new topic follows that too, also when it changes. */
export const passesOn = (inputs: readonly Input[]): boolean =>
  inputs.some(({ restriction }) => restriction?.isOwn === true);

/** To make `target` with. Throws the Fault invalid_config where the inputs have no region in common. */
export function derivedConfigs(target: string, inputs: readonly Input[]): Record<string, string> {
  if (!passesOn(inputs)) return {};
  const lists = inputs.flatMap(({ restriction }) => (restriction ? [restriction.regions] : []));
  const regions = lists[0].filter((region) => lists.every((list) => list.includes(region)));
  if (regions.length === 0) {
    const each = inputs.flatMap(({ name, restriction }) =>
      restriction ? `${name} (${restriction.regions.join()})` : [],
    );
    const detail = `Cannot place ${target}: by their placement.only, its inputs have no region in common: ${each.join(", ")}. In SQL, first copy one into a topic that you made in the other's region; elsewhere, make ${target} beforehand`;
    throw new Fault("invalid_config", detail);
  }
  // A cluster's default of `region` cannot be kept in fewer than three, and would have the topic refused.
  const survive = regions.length < 3 && { "placement.survive": "auto" };
  return { "placement.only": regions.join(), ...survive };
}

/** Throws the Fault invalid_config if `target` may lie where `input` may not, and nobody has said so: a reader may have made it.
 *  And while it still lies there, though its own placement.only forbids it. `liesIn`: the regions of its replicas; null: none. */
export function checkPlaced(
  target: {
    readonly name: string;
    readonly configs: Configs;
    readonly liesIn: readonly (string | null)[];
  },
  { name, restriction }: Input,
): void {
  if (restriction?.isOwn !== true) return;
  const { regions } = restriction;
  const own = restrictionOf(target.configs);
  const isNamed = onlyOf(target.configs).source === "topic";
  const why = `${name} has placement.only=${regions.join()}, and ${target.name}`;
  if (!isNamed && own?.regions.every((one) => regions.includes(one)) !== true) {
    const detail = `${why} has none of its own. Give it that one, or another such as "all"`;
    throw new Fault("invalid_config", detail);
  }
  const allowed = new Set<string | null>([...regions, ...(own?.regions ?? target.liesIn)]);
  if (!target.liesIn.every((one) => allowed.has(one)))
    throw new Fault("invalid_config", `${why} has replicas elsewhere that have yet to move`);
}
