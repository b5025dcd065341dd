// Topic names: which of them are the node's own.

export const auditTopic = "__audit_log";
export const durableStreamsTopic = "__durable_streams";
export const jobsTopic = "__jobs";
export const subscriptionsTopic = "__subscriptions";
export const instancesTopic = "__consumer_instances";
export const s2Topic = "__s2";

const internalNames: ReadonlySet<string> = new Set([
  "__consumer_offsets",
  "__transaction_state",
  "__share_group_state",
  auditTopic,
  instancesTopic,
  durableStreamsTopic,
  jobsTopic,
  subscriptionsTopic,
  s2Topic,
]);

/** Topics that the node makes itself, in its own shape. Others may begin with two underscores too, as Debezium's do. */
export function isInternalTopic(name: string): boolean {
  return internalNames.has(name);
}
