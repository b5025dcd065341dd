import { expect, test } from "bun:test";
import { refuse } from "../../src/errors.ts";
import type { RunningNode } from "../../src/node/node.ts";
import { Security } from "../../src/security/security.ts";
import { systemWorld } from "../../src/world.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { KafkaDoor } from "../simulation/controller/doors.ts";

test("a search by pattern that is cut short tells no part of the list", async () => {
  const broker = (await BrokerCluster.of(1)).broker(1);
  const ongoing = { status: "Ongoing", producerId: 1, startTime: 0 } as const;
  const all = ["a", "b"].map((transactionalId) => ({ ...ongoing, transactionalId }));
  const stop = new AbortController();
  broker.transactions.list = () => {
    stop.abort();
    return Promise.resolve(all);
  };
  let now = 0;
  const world = { ...systemWorld, monotonic: () => (now += 6) };
  const node = { broker, security: new Security({ world, auth: { mode: "off" } }) };
  const ask = new KafkaDoor(node as RunningNode, world, "broker").connect(stop.signal);
  const body = { transactionalIdPattern: ".*" };
  expect(await ask({ name: "ListTransactions", version: 2, body })).toMatchObject({
    errorCode: 15,
    transactionStates: [],
  });
}, 30_000);

test("a list that a node cannot give for now is refused by a code that Java repeats", async () => {
  const broker = (await BrokerCluster.of(1)).broker(1);
  const stopping = Promise.resolve(refuse("shutting_down", "It stops"));
  broker.transactions.list = () => stopping;
  broker.groups.list = () => stopping;
  const node = { broker, security: new Security({ world: systemWorld, auth: { mode: "off" } }) };
  const door = new KafkaDoor(node as RunningNode, systemWorld, "broker");
  const ask = door.connect(new AbortController().signal);
  for (const name of ["ListTransactions", "ListGroups"] as const)
    expect(await ask({ name, version: 0, body: {} })).toMatchObject({ errorCode: 14 });
}, 30_000);
