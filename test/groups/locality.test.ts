// `uniform` among regions: balance, then a replica in the member's region, then staying put.

import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { regionOf } from "../../src/cluster/regions.ts";
import { uniform, type Subscriber } from "../../src/groups/consumer/assignors.ts";
import { Club } from "./club.ts";

const regions = ["ap", "eu", "us"];

test("the balance stays, no exchange or move would gain, and a second run changes nothing", () => {
  const members = fc.array(fc.constantFrom(...regions, null), { minLength: 1, maxLength: 7 });
  const replicas = fc.array(fc.subarray(regions, { minLength: 1 }), {
    minLength: 1,
    maxLength: 20,
  });
  fc.assert(
    fc.property(members, replicas, (homes, places) => {
      const assign = (all: readonly Subscriber[]) =>
        uniform(all, new Map([["t", places.length]]), (_, p) => places[p]);
      const all = homes.map((region, at) => ({
        memberId: `m${at}`,
        instanceId: null,
        region,
        topics: new Set(["t"]),
        had: new Map(),
      }));
      const first = assign(all);
      const shares = all.map(({ memberId }) => first.get(memberId)!.get("t") ?? []);
      expect(shares.flat().sort((a, b) => a - b)).toEqual([...places.keys()]);
      const home = (member: number, p: number) => Number(places[p].includes(homes[member] ?? ""));
      for (const [a, ofA] of shares.entries())
        for (const [b, ofB] of shares.entries()) {
          expect(ofA.length - ofB.length).toBeLessThan(2);
          const back = Math.max(
            ofA.length > ofB.length ? 0 : -1,
            ...ofB.map((q) => home(a, q) - home(b, q)),
          );
          expect(ofA.filter((p) => home(b, p) - home(a, p) + back > 0)).toEqual([]);
        }
      expect(assign(all.map((one) => ({ ...one, had: first.get(one.memberId)! })))).toEqual(first);
    }),
    { seed: 1, numRuns: 300 },
  );
});

test("nobody is left idle beside a member that has two partitions after an exchange", () => {
  const places: Record<string, string[]> = { a: ["eu"], b: ["eu", "ap", "us"] };
  const sizes = new Map(Object.entries(places).map(([topic, { length }]) => [topic, length]));
  const members = ["us a b", "eu a b", "us a", "eu b"].map((said, at) => {
    const [region, ...topics] = said.split(" ");
    return {
      memberId: `m${at}`,
      instanceId: null,
      region,
      topics: new Set(topics),
      had: new Map(),
    };
  });
  const assignment = uniform(members, sizes, (topic, p) => [places[topic][p]]);
  expect(Array.from(assignment.values(), (shares) => [...shares].join(" "))).toEqual([
    "b,2",
    "b,0",
    "a,0",
    "b,1",
  ]);
});

test("a group follows replicas that have moved at the second sweep", () => {
  const club = new Club({ orders: 2 }, { sweepIntervalMs: 10_000 });
  const places = [["us"], ["eu"]];
  Object.assign(club.topics, {
    regionOf,
    regionsOf: (_: string, partition: number) => places[partition],
  });
  const epochs = { eu: 0, us: 0 };
  const poll = (memberId: "eu" | "us") => {
    const told = club.now("poll", {
      memberId,
      memberEpoch: epochs[memberId],
      rackId: `${memberId}/a`,
      topics: ["orders"],
    });
    epochs[memberId] = told.memberEpoch;
    return told.assignment[0]?.partitions;
  };
  const ofEuAfter = (ms: number) => {
    club.trial.pass(ms);
    return [poll("eu"), poll("us"), poll("eu")][2];
  };
  ofEuAfter(0);
  expect(ofEuAfter(2_000)).toEqual([1]);
  places.reverse();
  expect([ofEuAfter(10_000), ofEuAfter(10_000)]).toEqual([[1], [0]]);
});

test.each<[string, number, (partition: number) => number[]]>([
  ["members that each name a rack of their own", 200, (p) => [p % 3]],
  ["partitions in many sets of regions", 23, (p) => [p % 5, 5 + (p % 7), 12 + (p % 11)]],
])("%s are not compared pair by pair", (_name, racks, racksOf) => {
  let looks = 0;
  const members = Array.from({ length: 200 }, (_, at) => ({
    memberId: `m${at}`,
    instanceId: null,
    topics: new Set(["t"]),
    had: new Map(),
    get region() {
      looks += 1;
      return `rack${at % racks}`;
    },
  }));
  uniform(members, new Map([["t", 600]]), (_, p) => racksOf(p).map((at) => `rack${at}`));
  expect(looks).toBeLessThan(20_000);
});
