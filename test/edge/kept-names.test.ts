// A name that outlives its request must not keep the text that it was cut from.

import { heapStats } from "bun:jsc";
import { expect, test } from "bun:test";
import { behindProxies } from "../../edge/http/forwarded.ts";
import { parseStrictJson } from "../../edge/server/json-reader.ts";
import { valuesAtOnce } from "../../edge/server/json-values.ts";
import { parsePath } from "../../edge/server/route-context.ts";
import { anonymous } from "../../src/authorize.ts";
import { Head } from "../../src/durable-streams/head.ts";
import { AclMatcher } from "../../src/security/acl-matcher.ts";
import { Audit } from "../../src/security/audit.ts";
import { systemWorld } from "../../src/world.ts";
import { Club } from "../groups/club.ts";

const [texts, textChars] = [16, 4_000_000];
const topicIn = (text: string) => ({ type: "topic", name: text.slice(2, 60) }) as const;

const keepers: Record<string, (text: string) => unknown> = {
  "a body's value": (text) => parseStrictJson(text),
  "a value of another product's API": (text) => valuesAtOnce(text, { valuesMax: 2 }),
  "a group in the path": (text) =>
    parsePath(null!, { path: text.slice(2, 60) } as never, { path: "/v1/groups/{group}" } as never),
  "an address that a proxy names"(text) {
    const headers = { "x-forwarded-for": "2001:db8::1234:5678".padStart(text.length) };
    const answer = behindProxies(["::1"], ({ ip }) => ({ status: 200, headers: {}, body: ip }));
    return answer({ ip: "::1", headers } as never);
  },
  "why a member joined"(reason) {
    const club = new Club();
    club.ask("joinGroup", { newMemberId: "ana", reason });
    club.trial.pass(1_000);
    return club;
  },
  "a Stream-Seq that another door wrote"(text) {
    const head = new Head();
    head.fold(0, { value: null, headers: [["stream-seq", Buffer.from(text)]] });
    return head;
  },
  "a cached decision"(text) {
    const matcher = new AclMatcher([]);
    matcher.decide(anonymous, "write", topicIn(text));
    return matcher;
  },
  "an audit event"(text) {
    const events: unknown[] = [];
    const audit = new Audit(systemWorld, { add: (one) => events.push(one), shareOf: () => 0 });
    const question = { action: "write", resource: topicIn(text), enforced: true } as const;
    audit.decided(anonymous, question, { allowed: false, rule: "", auditedIn: -1 });
    audit.flush();
    return events;
  },
};

test.each(Object.entries(keepers))("%s lets the request's text go", (_, keep) => {
  const before = heapBytes();
  const kept = Array.from({ length: texts }, (__, at) =>
    keep(`["/v1/groups/${at}${"n".repeat(60)}"]`.padEnd(textChars)),
  );
  const grown = heapBytes() - before;
  kept.length = 0;
  expect(grown).toBeLessThan((texts * textChars) / 2);
});

function heapBytes(): number {
  Bun.gc(true);
  return heapStats().heapSize;
}
