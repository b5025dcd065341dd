// The nodes that outside suites run against. With SASL=MECHANISM in the environment, auth is on and they speak SASL_SSL.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { serve } from "../../edge/serve.ts";
import { createLog } from "../../src/node/logs.ts";
import { MemoryMeeting } from "../../src/node/memory-peers.ts";
import { theNode } from "../../src/security/principals.ts";
import { alterUser, credentialsOfPassword } from "../../src/security/scram-users.ts";
import { startCluster } from "../../src/testing/index.ts";
import { MemoryNetwork } from "../../src/transport/memory-network.ts";
import { systemWorld } from "../../src/world.ts";
import { startSecureNode, type SecureNode } from "../security/secure-node.ts";
import { tlsOf } from "../transport/certificates.ts";

export const saslMechanism = process.env["SASL"];
/** ACLs allow it everything, so that each request passes the matcher. SASL_USER=admin needs none: for tests that count ACLs. */
export const suiteUser = { name: process.env["SASL_USER"] ?? "test", password: "testtest" };

interface Wanted {
  readonly nodes: number;
  readonly settings?: Readonly<Record<string, string>>;
}

export function startSuiteCluster(wanted: Wanted) {
  return saslMechanism === undefined ? startCluster(wanted) : startSaslCluster(wanted);
}

export type SaslCluster = Awaited<ReturnType<typeof startSaslCluster>>;

export async function startSaslCluster({ nodes, settings = {} }: Wanted) {
  const stack = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), "rivulet-suite-"));
  stack.defer(() => rmSync(folder, { recursive: true }));
  const { ca, ...tls } = tlsOf("suite");
  const caFile = join(folder, "ca.pem");
  writeFileSync(caFile, ca);
  const meeting = new MemoryMeeting(new MemoryNetwork(systemWorld));
  const members: SecureNode[] = [];
  for (let place = 1; place <= nodes; place += 1) {
    const node = await startSecureNode({
      tls,
      log: createLog({
        level: "warn",
        format: "pretty",
        world: systemWorld,
        write: (line) => process.stderr.write(line),
      }),
      settings,
      peer: meeting.place(place, members.at(0)?.url),
      network: meeting.at(place),
      // Only the Kafka port is tried here.
      serve: (options) => serve({ ...options, tls: undefined }),
    });
    members.push(stack.use(node));
  }
  const [{ security, allow }] = members;

  async function allowAll(user: string): Promise<void> {
    for (const type of ["topic", "group", "transactional_id"] as const)
      await allow(user, "all", type, "*");
    await allow(user, "all", "cluster");
    await allow(user, "read", "topic", "__consumer_offsets");
  }

  async function addUser(name: string, password: string): Promise<void> {
    const put = await credentialsOfPassword(password, security.world);
    await alterUser(security, theNode, { name, put, remove: [] });
  }

  await addUser(suiteUser.name, suiteUser.password);
  if (suiteUser.name !== "admin") await allowAll(suiteUser.name);
  const kafka = members.map((one) => one.kafka).join();
  return {
    kafka,
    folder,
    caFile,
    security,
    addUser,
    allowAll,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** For librdkafka and kcat. */
export function rdkafkaProperties(
  { caFile }: SaslCluster,
  { name, password } = suiteUser,
): string[] {
  return [
    "security.protocol=sasl_ssl",
    `ssl.ca.location=${caFile}`,
    `sasl.mechanism=${saslMechanism}`,
    `sasl.username=${name}`,
    `sasl.password=${password}`,
  ];
}

export function javaProperties({ caFile }: SaslCluster, { name, password } = suiteUser): string[] {
  const module = saslMechanism === "PLAIN" ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
  return [
    "security.protocol=SASL_SSL",
    "ssl.truststore.type=PEM",
    `ssl.truststore.location=${caFile}`,
    `sasl.mechanism=${saslMechanism}`,
    `sasl.jaas.config=org.apache.kafka.common.security.${module} required username="${name}" password="${password}";`,
  ];
}
