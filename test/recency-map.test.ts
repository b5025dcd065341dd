// The map in order of use beside a plain one, and the tables that must not slow down as past clients fill them.

import { expect, spyOn, test } from "bun:test";
import * as fc from "fast-check";
import { ProducerTable } from "../src/partition/producers.ts";
import { RecencyMap } from "../src/recency-map.ts";
import { entityKey } from "../src/security/quota-table.ts";
import { Quotas } from "../src/security/quotas.ts";
import { UserAddresses } from "../src/sockets/user-addresses.ts";

test("it has the entries and the order of a Map whose keys are deleted and set again", () => {
  const verb = fc.constantFrom("set", "renew", "delete", "keepNewest", "clear", "sweep");
  const steps = fc.array(fc.tuple(verb, fc.nat(5)), { size: "large" });
  const property = fc.property(steps, (drawn) => {
    const [map, model] = [new RecencyMap<number, number>(), new Map<number, number>()];
    for (const [value, [kind, n]] of drawn.entries()) {
      if (kind === "sweep") {
        for (const one of [map, model]) for (const [key] of one) if (key < n) one.delete(key);
      } else map[kind](n, value);
      if (kind === "renew" || kind === "delete") model.delete(n);
      if (kind === "renew" || kind === "set") model.set(n, value);
      if (kind === "clear") model.clear();
      if (kind === "keepNewest") for (const [key] of model) if (model.size > n) model.delete(key);
      expect([map.size, map.get(n), ...map]).toEqual([model.size, model.get(n), ...model]);
    }
  });
  fc.assert(property);
});

const producers = new ProducerTable();
const quota = { clientId: null, rates: { producer_byte_rate: 1 } };
const quotas = new Quotas({ monotonic: () => 0 }, () => new Map([[entityKey(quota), quota]]));
const addresses = new UserAddresses();

test.each(
  Object.entries({
    producer(producerId: number): void {
      const batch = { producerId, producerEpoch: 0, baseSequence: 0, recordCount: 1 };
      producers.apply(batch, { baseOffset: 0, maxTimestamp: 0, time: 0 });
    },
    "client with a quota": (id: number): void =>
      void quotas.charge({ principal: "User:ann", clientId: `${id}` }, "producer_byte_rate", 1),
    address: (id: number): void => addresses.add(`10.0.0.${id}`),
  }),
)("the %s that comes again leaves no deleted entry for its next request to walk", (_, use) => {
  using ofMaps = spyOn(Map.prototype, "delete");
  using ofSets = spyOn(Set.prototype, "delete");
  for (const id of [1, 2, 1, 2]) use(id);
  expect(ofMaps.mock.calls.length + ofSets.mock.calls.length).toBe(0);
});
