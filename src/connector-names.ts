// What a connector calls its group, its fences and its topic of offsets. The node knows them by these names, and keeps them longer.

/** The group that hears a sink's positions. It never has members. */
export const groupOf = (sink: string): string => `connect-${sink}`;

export const isSinkGroup = (groupId: string): boolean => groupId.startsWith(groupOf(""));

/** Of a transactional id, as fenceIdOf() in jobs/fence.ts makes it. */
export const isConnectorFence = (id: string): boolean => id.startsWith("connector-");

export const offsetsTopicPrefix = "__connect_offsets.";

export const isConnectorOffsets = (topic: string): boolean => topic.startsWith(offsetsTopicPrefix);
