// Options of what a node runs for its users (connectors, apps, queries): rows of the one table (table.ts).

import type { Row } from "./option.ts";

export const jobOptions = {
  connect: {
    flag: "connect",
    env: "RIVULET_CONNECT",
    default: "off",
    form: "addressOrOff",
    unit: "HOST:PORT",
    why: "A port of its own for Kafka Connect's REST API, 8083 by habit; it is always at /compat/connect too",
  },
  ksql: {
    flag: "ksql",
    env: "RIVULET_KSQL",
    default: "off",
    form: "addressOrOff",
    unit: "HOST:PORT",
    why: "A port of its own for ksqlDB's REST API, 8088 by habit; it is always at /compat/ksql too",
  },
  s2: {
    flag: "s2",
    env: "RIVULET_S2",
    default: "off",
    form: "addressOrOff",
    unit: "HOST:PORT",
    why: "A port of its own for S2's API, on Bun with the HTTP/2 that its SDKs' sessions need; over HTTP/1.1 it is always at /compat/s2 too",
  },
  plugins: {
    flag: "plugins",
    env: "RIVULET_PLUGINS",
    unit: "DIR",
    why: "A folder with connectors, transforms and (in functions/) SQL functions of your own, the same on every node",
  },
  secrets: {
    flag: "secrets",
    env: "RIVULET_SECRETS",
    unit: "DIR",
    why: "A folder with the files that a connector's settings may name, and seal.key for its passwords, the keys of mirrors and the secrets of subscriptions and webhooks",
  },
  files: {
    flag: "files",
    env: "RIVULET_FILES",
    unit: "DIR",
    why: "The one folder in which connectors may read and write files",
  },
  allowPrivate: {
    flag: "allow-private",
    env: "RIVULET_ALLOW_PRIVATE",
    kind: "list",
    form: "target",
    unit: "HOST",
    why: "A name, address or network that HTTP, S3 and search connectors may call though it is not public",
  },
  allowDeploy: {
    flag: "allow-deploy",
    env: "RIVULET_ALLOW_DEPLOY",
    kind: "flag",
    default: false,
    unit: "",
    why: "Run code that administrators send. It can do all that the node's own process can",
  },
  jobMemoryMb: {
    flag: "job-memory",
    env: "RIVULET_JOB_MEMORY",
    kind: "integer",
    default: 2_048,
    min: 64,
    max: 1_048_576,
    unit: "MB",
    why: "The process that runs connectors, apps and queries is started anew when it takes more",
  },
} as const satisfies Record<string, Row>;

export const jobOptionNames = Object.keys(jobOptions) as (keyof typeof jobOptions)[];
