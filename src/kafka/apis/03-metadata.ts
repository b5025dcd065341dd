// Which nodes, topics and partitions there are, and who leads them.

import { noUuid } from "../../schema/field.ts";
import { api, ConnectionEnd } from "../api.ts";
import { theCluster } from "../../authorize.ts";
import { authorizedOperations } from "../authorized-operations.ts";
import { distinct } from "../request-lists.ts";
import { describeTopic, visibleTopics } from "../topic-metadata.ts";
import { array, bool, int16, int32, list, string, uuid } from "../../schema/field.ts";
import { mayBeKafkajs } from "../kafkajs.ts";

/** Topics that one request makes. The others are unknown so far, as all new ones are at Kafka: clients ask again. */
const creationsMax = 100;

export const metadata = api({
  key: 3,
  name: "Metadata",
  versions: [0, 13],
  flexible: 9,
  request: {
    topics: array({ topicId: uuid({ from: 10 }), name: string({ nullable: 10 }) }, { nullable: 1 }),
    allowAutoTopicCreation: bool({ from: 4, default: true }),
    includeClusterAuthorizedOperations: bool({ from: 8, to: 10 }),
    includeTopicAuthorizedOperations: bool({ from: 8 }),
  },
  response: {
    throttleTimeMs: int32({ from: 3, default: 0 }),
    brokers: array({
      nodeId: int32(),
      host: string(),
      port: int32(),
      rack: string({ from: 1, nullable: 0, default: null }),
    }),
    clusterId: string({ from: 2, nullable: 0, default: null }),
    controllerId: int32({ from: 1, default: -1 }),
    topics: array({
      errorCode: int16(),
      name: string({ nullable: 12 }),
      topicId: uuid({ from: 10, default: noUuid }),
      isInternal: bool({ from: 1, default: false }),
      partitions: array({
        errorCode: int16(),
        partitionIndex: int32(),
        leaderId: int32(),
        leaderEpoch: int32({ from: 7, default: -1 }),
        replicaNodes: list(int32()),
        isrNodes: list(int32()),
        offlineReplicas: list(int32(), { from: 5, default: [] }),
      }),
      topicAuthorizedOperations: int32({ from: 8, default: -2147483648 }),
    }),
    clusterAuthorizedOperations: int32({ from: 8, to: 10, default: -2147483648 }),
    errorCode: int16({ from: 13, default: 0 }),
  },
  handle: async (request, call) => {
    const { topics, allowAutoTopicCreation, includeTopicAuthorizedOperations } = request;
    const { broker, addresses } = call.services;
    const isAll = topics === null || (call.version === 0 && topics.length === 0);
    const asked = isAll
      ? (await visibleTopics(call)).map((name) => ({ name, topicId: noUuid }))
      : await distinct(
          topics,
          ({ name, topicId }) => (topicId === noUuid ? name : topicId),
          call.budget,
        );
    const { clusterId } = broker.status();
    let creations = allowAutoTopicCreation && !isAll ? creationsMax : 0;
    const mayCreate = (): boolean => creations-- > 0;
    const wakes = !isAll && !addresses.isGateway;
    const how = { mayCreate, wakes, tellsRights: includeTopicAuthorizedOperations, call };
    // Before the brokers: a node that returns meanwhile must not be named as a leader without its address.
    const described = await call.budget.each(asked, (topic) => describeTopic(topic, how));
    if (call.services.isStranded) {
      const offline = described.flatMap(({ name, partitions }) =>
        partitions.map(({ partitionIndex }) => broker.records.isOffline(name!, partitionIndex)),
      );
      // A topic that is unknown here may exist, or be made, beyond the cut.
      if (described.length > 0 && offline.every(Boolean)) {
        // One answer names the others. librdkafka 2.6 ignores its leaders, which have no epoch, and asks nobody else while connected.
        if (addresses.isGateway || call.services.sentAway.has(call.connection))
          throw new ConnectionEnd("This node is cut off from the client's partitions");
        // Not other clients: where there is no majority, kafka-python throws the end out of poll(), and kafkajs restarts.
        if (call.services.librdkafkaClients.has(call.connection))
          call.services.sentAway.add(call.connection);
      }
    }
    // kafkajs drops the whole answer at one partition's error, and asks again: right only if nothing else can be served.
    if (mayBeKafkajs(call)) {
      const all = described.flatMap(({ partitions }) => partitions);
      if (all.some(({ leaderId }) => leaderId >= 0)) for (const one of all) one.errorCode = 0;
    }
    const brokers = addresses.all(call.reachedAt);
    // librdkafka drops a broker that is left out, but goes on waiting for it as its group's coordinator, for ever (its issue 5511).
    // Only producers let topics be made. Its admin client must not know such a node: it waits for every broker's list of groups.
    const isProducer = allowAutoTopicCreation && !isAll && asked.length > 0;
    const withAway = isProducer && call.services.librdkafkaClients.has(call.connection);
    return {
      brokers: withAway ? addresses.all(call.reachedAt, { withAway }) : brokers,
      clusterId,
      ...(request.includeClusterAuthorizedOperations && {
        clusterAuthorizedOperations: authorizedOperations(theCluster, call),
      }),
      controllerId: addresses.controllerAmong(brokers),
      topics: described,
    };
  },
});
