// What a node that wants keys prints when it is ready: the line for a client, and the line for the next node.
//
// Promise: a key or an invitation is printed only to a terminal. Output that goes elsewhere is kept in journals and CI
// logs, so there the command that makes one is named instead.

import { resolve } from "node:path";
import { addressText, parseAddress } from "../address.ts";
import { authorityFile } from "../node/data-folder.ts";
import { localKeyFile } from "../node/local-key.ts";
import type { RunningNode } from "../node/node.ts";
import { addApiKey, listApiKeys } from "../security/api-keys.ts";
import { theNode } from "../security/principals.ts";
import { fingerprintOf } from "../tls/certificate.ts";
import { nextNodeCommand } from "./cluster-invite.ts";
import type { Invocation } from "./commands.ts";
import { machineAddresses } from "./start-tls.ts";

export async function firstSteps(call: Invocation, node: RunningNode): Promise<readonly string[]> {
  const { options } = call;
  const key = await firstAdminKey(call, node);
  const url = urlForClients(call, node);
  const authority = options.tlsCert === null ? (node.tls?.authority ?? null) : null;
  const ca = authority === null ? "" : ` RIVULET_CA=${fingerprintOf(authority)}`;
  const cacert = authority === null ? "" : ` --cacert ${resolve(authorityFile(options.data))}`;
  return [
    ...(key === null
      ? [
          "Make a key, on this machine:",
          `  ${here(call, node, "keys add admin")}`,
          "Then, for a client:",
        ]
      : ["For a client (this admin key is shown only once):"]),
    `  export RIVULET_URL=${url}${ca} RIVULET_TOKEN=${key ?? "THE_KEY"}`,
    "Write a record:",
    "  echo hello | rivulet produce greetings",
    `  curl${cacert} -H "authorization: Bearer $RIVULET_TOKEN" $RIVULET_URL/v1/topics/greetings/records -H 'content-type: text/plain' -d 'hello'`,
    ...nextNode(call, node),
  ];
}

const isOnScreen = ({ terminal }: Invocation): boolean => terminal.screen() !== null;

/** A command that finds this node and its local.key. */
function here(call: Invocation, node: RunningNode, command: string): string {
  const data = resolve(call.options.data);
  // The operator's certificate is seldom valid for 127.0.0.1.
  if (call.options.tlsCert !== null)
    return `rivulet ${command} --url ${urlForClients(call, node)} --token-file ${localKeyFile(data)}`;
  return `rivulet ${command} --data ${data}`;
}

/** null: nobody reads along, or the cluster has keys or other nodes already. */
async function firstAdminKey(
  call: Invocation,
  { security, broker }: RunningNode,
): Promise<string | null> {
  if (!isOnScreen(call) || !broker.controller.alone || listApiKeys(security).length > 0)
    return null;
  const wanted = { principal: "User:admin", description: "Printed at the first start" };
  const made = await addApiKey(security, theNode, wanted);
  return made.ok ? made.key : null;
}

function urlForClients({ options }: Invocation, { url, port }: RunningNode): string {
  if (options.advertiseHttp !== null) return options.advertiseHttp;
  const isEverywhere = ["0.0.0.0", "::"].includes(parseAddress(options.http)!.host);
  const host = options.hosts.at(0) ?? (isEverywhere ? machineAddresses().at(0) : undefined);
  if (host === undefined || options.behindProxy.length > 0) return url;
  return `${new URL(url).protocol}//${addressText({ host, port })}`;
}

function nextNode(call: Invocation, node: RunningNode): readonly string[] {
  const { tls, broker } = node;
  if (tls === undefined || tls.authority === null) return [];
  const command = `  ${here(call, node, "cluster invite")}`;
  const made = tls.invite();
  if (!made.ok)
    return ["For a next node, start this one with --peer ITS_ADDRESS:7490, then:", command];
  if (!isOnScreen(call) || !broker.controller.alone) return ["For the next node:", command];
  const line = `  RIVULET_INVITE='${made.invitation}' ${nextNodeCommand(made.invitation)}`;
  return [
    "For the next node (secret, valid for an hour), with this one's other options, such as --kafka:",
    line,
  ];
}
