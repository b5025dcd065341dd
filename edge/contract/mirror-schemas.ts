// JSON shapes of mirrors: rows of components/schemas (schemas.ts).

import { answer, listOf, ref, request, type Schema } from "./json-schema.ts";

const text: Schema = { type: "string" };
const endpoint = request(
  {
    urls: { ...listOf(text), description: "1 to 16 of the cluster's nodes: https://host:7480" },
    token: { ...text, description: "An API key of that cluster; never shown again" },
    ca: { ...text, description: "The authority to trust: PEM, or sha256:HEX" },
  },
  ["urls"],
);
const pattern: Schema = { ...text, description: "A regular expression (RE2) for whole names" };
const acls: Schema = { type: "boolean", description: "ACLs are copied; the default is true" };
const completeAt: Schema = {
  type: ["integer", "null"],
  description:
    "The topics that are mirrored here have all that the source had acknowledged then; ms since the Unix epoch",
};
const groupsAhead = listOf(
  answer({
    groupId: text,
    kind: { ...text, enum: ["consumer", "share"] },
    topic: text,
    partition: { type: "integer" },
    sourceOffset: { type: "integer", description: "Where the source last had the group" },
  }),
);
const mirror = {
  name: text,
  from: listOf(text),
  clusterId: text,
  pattern,
  acls,
  completeAt,
  problems: listOf(answer({ topic: { type: ["string", "null"] }, detail: text })),
};

export const mirrorShapes = {
  NewMirror: request({ name: text, from: endpoint, pattern, acls }, ["name", "from", "pattern"]),
  Mirror: answer(mirror),
  MirrorList: answer({ items: listOf(ref("Mirror")) }),
  MirrorStatus: answer({
    ...mirror,
    topics: listOf(
      answer({
        topic: text,
        state: { ...text, enum: ["mirroring", "switching", "owned", "released"] },
        ownerEpoch: { type: "integer" },
        lag: { type: ["integer", "null"], description: "Offsets that the source is ahead" },
        endOffsets: { ...listOf({ type: "integer" }), type: ["array", "null"] },
      }),
    ),
    groupsAhead: {
      ...groupsAhead,
      description:
        "Further here than at the source, or with members here and no offset. In a topic that is owned here: was so at its last switch, and may skip records",
    },
  }),
  MirrorSwitch: request({ back: endpoint }, ["back"]),
  MirrorPromotion: request({ back: endpoint, acceptLoss: { type: "boolean" } }, [
    "back",
    "acceptLoss",
  ]),
  MirrorTakeover: answer({ topics: listOf(text), completeAt }),
  MirrorPromoted: answer({
    topics: listOf(text),
    completeAt,
    groupsAhead: {
      ...groupsAhead,
      description: "Could not be moved back, so they may skip records",
    },
  }),
} as const satisfies Record<string, Schema>;

export interface EndpointBody {
  readonly urls: readonly string[];
  readonly token?: string;
  readonly ca?: string;
}

export interface MirrorBodies {
  readonly NewMirror: {
    readonly name: string;
    readonly from: EndpointBody;
    readonly pattern: string;
    readonly acls?: boolean;
  };
  readonly MirrorSwitch: { readonly back: EndpointBody };
  readonly MirrorPromotion: { readonly back: EndpointBody; readonly acceptLoss: boolean };
}
