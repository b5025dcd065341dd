// Every route of the routing table with every kind of credential. A new route fails here until its right is written down.

import { afterAll, expect, test } from "bun:test";
import { routes } from "../../edge/server/door.ts";
import type { Route } from "../../edge/server/route.ts";
import { resourceTypes, type Action, type ResourceType } from "../../src/authorize.ts";
import { addAcls } from "../../src/security/acls.ts";
import { addApiKey, revokeApiKey } from "../../src/security/api-keys.ts";
import { theNode } from "../../src/security/principals.ts";
import { aclOf } from "./secure-node.ts";
import { startShop } from "./shop.ts";

/** The ids of the routes that need each right. */
const decisions: Readonly<Record<string, string>> = {
  login: "logIn finishOidcLogin",
  public:
    "deliverWebhook describeSession logOut beginOidcLogin getRoot isLive isReady getLimits getOpenApi getDocs getRunbook whoAmI getAuthority getPeerPort",
  "describe cluster":
    "listWebhooks getMetrics getKafkaMetrics listAlerts getCluster getRecovery getPlacement getMaintenance getRebalance listSigningKeys getJwks listProviders listApiKeys listAcls listUsers listMirrors describeMirror readForBackup listApps describeApp",
  "alter cluster": `removeNode transferLeadership settleDoubt recoverCluster changeLevel addApiKey revokeApiKey rotateApiKey
    addSigningKey removeSigningKey revokeSubject addProvider removeProvider
    setWebhook deleteWebhook
    addAcls removeAcls setAuthMode createInvitation setUser removeUser
    deployApp setAppTarget deleteApp getAppLog
    createMirror deleteMirror switchMirror promoteMirror changeForMirror changeForRestore alterPlacement setMaintenance alterRebalance`,
  "describe topic each": "listTopics listClusterPartitions getStats followStats listViews",
  "read topic each": "tailTopics readForMirror",
  "describe topic": "runSql exportSql describeTopic listPartitions listOffsets getHistogram",
  "read topic":
    "readRecords readPartitionRecords readBlock tailTopic createTicket readView tailView",
  "write topic":
    "writeRecords writePartitionRecords writeWebhook putWebhook patchWebhook verifyWebhook commitTransaction initProducer",
  "create topic": "createTopic ensureTopic",
  "alter topic": "addPartitions setFence clearFence",
  "delete topic": "deleteTopic deleteRecords",
  "describe_configs topic": "listConfigs",
  "alter_configs topic": "alterConfigs",
  "describe_configs cluster":
    "getDiagnostics listQuotas listConnectors describeConnector getConnectorLogs",
  "alter_configs cluster": "alterQuota previewConnector retryConnector",
  "describe group each": "listGroups listSubscriptions",
  "describe_configs group": "listGroupConfigs",
  "alter_configs group": "alterGroupConfigs",
  "describe group": "describeGroup listGroupOffsets getLagHistory describeSubscription",
  "read group": `pollGroup joinGroup heartbeatGroup leaveGroup commitGroupOffsets moveGroupOffsets
    leaseRecords ackLeases nackLeases extendLeases putSubscription deleteSubscription pauseSubscription
    resumeSubscription testSubscription rotateSubscriptionSecret listAttempts`,
  "delete group": "deleteGroup deleteGroupOffsets",
  "write transactional_id": "raiseTransactionFence",
};

const node = await startShop();
afterAll(() => node.stop());
const { security } = node;
const { topics } = node.node.broker;

const expired = await addApiKey(security, theNode, { principal: "User:admin", ttlMs: 0 });
const revoked = await addApiKey(security, theNode, { principal: "User:admin" });
if (!expired.ok || !revoked.ok) throw new Error("No key was made");
await revokeApiKey(security, theNode, revoked.id);
const wrong = `${node.admin.slice(0, -1)}x`;
const nobody = await node.keyOf("nobody");
await node.ask(node.admin, "POST /v1/keys", { name: "admin", publicKey: node.publicKey });
const may = ["read", "write"].map((action) => ({ do: action, topic: "t", keyPrefix: "k" }));
/** Of a super user, so that only its rows hold it back. */
const narrowed = await node.tokenOf("k", { iss: "admin", may });
// The matrix's webhook has no key; key-scope.test.ts has the rest.
const takeNarrowed = ["readRecords", "tailTopic", "writeRecords", "verifyWebhook", "createTicket"];
// All these failures come from one address.
security.failures.count = () => undefined;

/** Keys of a user with only this right, and of one with all but this one. */
async function usersOf(id: string, action: Action, type: ResourceType) {
  const name = type === "cluster" ? undefined : "t";
  await addAcls(security, theNode, [
    aclOf(`only-${id}`, action, type, name),
    // The topic of the query when a group's offsets are deleted.
    aclOf(`only-${id}`, "read", "topic", "0"),
    ...(id.endsWith("View") ? [aclOf(`only-${id}`, action, type, "view.t")] : []),
    ...resourceTypes.map((one) =>
      aclOf(`but-${id}`, "all", one, one === "cluster" ? undefined : "*"),
    ),
    { ...aclOf(`but-${id}`, action, type, name && "*"), permission: "deny" },
    ...(action === "create"
      ? [{ ...aclOf(`but-${id}`, action, "cluster"), permission: "deny" } as const]
      : []),
  ]);
  return { only: await node.keyOf(`only-${id}`), but: await node.keyOf(`but-${id}`) };
}

const bodies: Readonly<Record<string, object>> = {
  createTicket: { topic: "t" },
  createTopic: { name: "t" },
  commitTransaction: { records: [{ topic: "t", value: "" }] },
};

/** The status of a refusal for who the caller is; "in" for any other answer. */
async function outcomeOf(route: Route, key: string | null): Promise<number | "in"> {
  await topics.forWrite("t");
  const values: Record<string, string> = {
    partition: "0",
    node: "9",
    topicId: topics.named("t")!.topicId,
  };
  const path = route.path.replaceAll(/\{(\w+)\}/g, (_, name: string) => values[name] ?? "t");
  const query = Object.keys(route.query).filter((name) => route.query[name].required === true);
  const line = `${route.method} ${path}?${query.map((name) => `${name}=0`).join("&")}`;
  const response = await node.send(key, line, route.bodies && (bodies[route.id] ?? []));
  if (response.ok) {
    await response.body?.cancel();
    return "in";
  }
  const { code } = (await response.json()) as { code: string };
  return /^unknown_(topic_id|server_error)$|auth/.test(code) ? response.status : "in";
}

for (const route of routes)
  test(`${route.method} ${route.path}`, async () => {
    const id = route.id.replace(/ById$/, "");
    const decision = Object.keys(decisions).find((right) =>
      decisions[right].split(/\s+/).includes(id),
    );
    if (decision === undefined) throw new Error(`Write down which right ${id} needs`);
    for (const key of [wrong, "no.such.token", expired.key, revoked.key])
      expect(await outcomeOf(route, key)).toBe(401);
    if (decision === "login") return expect(await outcomeOf(route, null)).toBe(401);
    if (decision === "public") return expect(await outcomeOf(route, null)).toBe("in");
    const [action, type, each] = decision.split(" ");
    const { only, but } = await usersOf(route.id, action as Action, type as ResourceType);
    const isById = id !== route.id;
    const refused = each === undefined ? 403 : "in";
    expect({
      none: await outcomeOf(route, null),
      nobody: await outcomeOf(route, nobody),
      denied: await outcomeOf(route, but),
      narrowed: await outcomeOf(route, narrowed),
      allowed: await outcomeOf(route, only),
    }).toEqual({
      none: isById ? 404 : 401,
      nobody: isById ? 404 : refused,
      denied: isById && action === "describe" ? 404 : refused,
      narrowed: takeNarrowed.includes(id) ? "in" : isById && !route.byKey ? 404 : refused,
      allowed: "in",
    });
  }, 30_000);
