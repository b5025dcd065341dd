// What a Streams app calls its topics, groups and fences.

/** One prefix of an ACL covers all that an app needs for itself. */
export const namesOf = (app: string) =>
  ({
    changelog: `${app}-changelog`,
    repartition: (step: string) => `${app}-repartition-${step}`,
    deadLetters: `${app}-dead-letters`,
    /** The group that hears its positions. */
    lagGroup: app,
    /** The group of its processes. */
    owners: `${app}-owners`,
    fence: (shard: number) => `${app}-${shard}`,
  }) as const;
