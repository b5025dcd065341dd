// rivulet cluster placement: the defaults, the machines, and the topics that do not lie as they should.

import type { ClusterPlacement } from "../cluster/placement-faults.ts";
import { Client } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { tableLines } from "./format.ts";
import { seenPart } from "./outcome.ts";
import { configChanges } from "./topics.ts";

export async function clusterPlacement({ options, terminal }: Invocation): Promise<number> {
  const body = configChanges(options);
  const alters = Object.keys(body).length > 0;
  const { json } = await new Client(options).ask(
    "/v1/cluster/placement",
    alters ? { method: "PATCH", body } : {},
  );
  const placement = json as ClusterPlacement;
  const lines = describe(placement, await seenPart(options));
  await terminal.out(`${options.json ? JSON.stringify(json) : lines.join("\n")}\n`);
  return alters || placement.faults.length === 0 ? 0 : 1;
}

function describe(
  { defaults, home, machines, faults, warnings }: ClusterPlacement,
  which: string,
): readonly string[] {
  return [
    ...tableLines([...Object.entries(defaults), ...(home === null ? [] : [["home region", home]])]),
    "",
    ...tableLines([
      ["machine", "region", "nodes"],
      ...machines.map(({ name, region, nodes }) => [name, region ?? "-", nodes.join(", ")]),
    ]),
    ...warnings,
    "",
    faults.length === 0
      ? `Every topic${which} lies as its configs want.`
      : "Not as their configs want:",
    ...faults.map(({ topic, detail }) => `  ${topic}: ${detail}`),
  ];
}
