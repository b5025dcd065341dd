// How a new node becomes a member: from the URL of any node to an identity of its own.
//
//   --join URL  --GET /v1/cluster-->  peer addresses  --POST /peer/v1/join-->  node id, cluster id, incarnation
//
// Promise: nothing is written before a member was found; the request id is kept in the folder until the answer is, so
// that a node that dies in between gets the same id at its next start, and not a second one; nodes that are started
// together find each other, for the first is waited for. Left to others: the question's proof (transport), the answer
// (cluster/).

import { rmSync } from "node:fs";
import { join } from "node:path";
import { isUntrusted } from "../../edge/client/attempt.ts";
import { connect, RivuletError, type Fetch } from "../../edge/client/client.ts";
import { parseAddress } from "../address.ts";
import { bodyOf } from "../bytes/answer-body.ts";
import { codes, Fault, fetchMessageOf } from "../errors.ts";
import type { JoinAnswer, JoinRequest } from "../cluster/membership.ts";
import { isObject, jsonOrNull } from "../parsed-json.ts";
import { abortAfter, sleep, type World } from "../world.ts";
import { readOrNull, writeWhole } from "./data-folder.ts";
import type { Log } from "./logs.ts";

/** A node that nobody answers gives up after this: the others may be starting beside it, or not be there at all. */
export const joinPatienceMs = 20_000;
const pauseMs = 250;
const askMsMax = 5_000;
/** Anybody may listen at a URL. A node is told in about 400 bytes. */
const answerBytesMax = 4 * 2 ** 20;
/** How often a person is told what is waited for. */
const tellMs = 5_000;
const untrustedHint =
  ". Its certificate must be valid for that host, and trusted: give --ca FILE (that node's tls/ca.pem) or --ca sha256:HEX";
const secureHint = ". If it runs with --secure, join by an invitation: rivulet cluster invite";

export interface PeerPlace {
  readonly host: string;
  readonly port: number;
}

export interface Joining {
  readonly world: World;
  readonly log: Log;
  /** As given by --join. */
  readonly urls: readonly string[];
  readonly fetch?: Fetch;
}

/** Peer addresses of the members, from the first URL that tells them. Rejects with Fault invalid_config for what is no
 *  node, or one without a peer port; node_unreachable when nobody has answered in time. */
export async function findMembers(joining: Joining): Promise<readonly PeerPlace[]> {
  const why = new Map<string, Fault>();
  return await withPatience(joining, async () => {
    for (const url of joining.urls) {
      const found = await askForPeers(joining, url).catch((fault: unknown) => fault);
      if (!(found instanceof Fault)) return found as readonly PeerPlace[];
      why.set(url, found);
    }
    const faults = [...why.values()];
    // Waiting helps only where somebody may still come up.
    throw faults.find(({ retryable }) => retryable) ?? faults[0];
  });
}

/** The authority (PEM) of a cluster that runs with --secure, from the first URL that tells it. Rejects with Fault. */
export async function findAuthority(joining: Joining): Promise<string> {
  const { urls, fetch } = joining;
  if (urls.some((url) => !url.startsWith("https://")))
    throw new Fault("invalid_config", "With --secure, --join must be an https URL");
  await findMembers(joining);
  const response = await connect(urls, { fetch }).fetch("/v1/ca.pem");
  if (response.ok) return await response.text();
  throw new Fault("invalid_config", "Cannot join with --secure: that cluster runs without it");
}

/** Id of a cluster that answers at one of the URLs and is not this one; null: none does now. Rejects with Fault policy_violation if there is
 *  none but a certificate was refused: with --secure, that is all that another cluster shows. */
export async function otherCluster(joining: Joining, clusterId: string): Promise<string | null> {
  const faults: Fault[] = [];
  for (const url of joining.urls) {
    const told = await askForCluster(joining, url).catch((fault: Fault) => void faults.push(fault));
    const found = told?.clusterId;
    if (typeof found === "string" && found !== "" && found !== clusterId) return found;
  }
  const untrusted = faults.find(({ cause }) => cause instanceof RivuletError && isUntrusted(cause));
  if (untrusted === undefined) return null;
  const detail = `Cannot tell whether --join names this folder's cluster. ${untrusted.message}`;
  throw new Fault("policy_violation", detail);
}

/** Peer addresses of that cluster's members, as far as the URLs tell them now. Never rejects. */
export async function membersOf(
  joining: Joining,
  clusterId: string,
): Promise<readonly PeerPlace[]> {
  const behind = async (url: string): Promise<readonly PeerPlace[]> => {
    const told = await askForCluster(joining, url);
    return told.clusterId === clusterId && Array.isArray(told.nodes) ? placesOf(told.nodes) : [];
  };
  return (await Promise.all(joining.urls.map((url) => behind(url).catch(() => [])))).flat();
}

/** Asks the members in turn until one lets this node in. Rejects with Fault: what they refused it for. */
export async function askMembers(
  joining: Joining,
  places: readonly PeerPlace[],
  ask: (place: PeerPlace) => Promise<unknown>,
): Promise<JoinAnswer & { readonly ok: true }> {
  // A member that has answered once is not gone, though it may be restarting when patience ends.
  let answered: Fault | undefined;
  return await withPatience(joining, async () => {
    const faults: Fault[] = [];
    // These say least: the address of the member that this node replaces is among them.
    const unreached: Fault[] = [];
    for (const place of places) {
      try {
        const answer = (await ask(place)) as JoinAnswer;
        if (answer.ok) return answer;
        const members = { ...answer.members, isAnswer: true };
        faults.push(new Fault(answer.code, answer.detail, { members }));
        if (answer.members?.["final"] === true) break;
      } catch (fault) {
        if (!(fault instanceof Fault)) throw fault;
        (isUnanswered(fault) ? unreached : faults).push(fault);
      }
    }
    answered =
      faults.find(isLasting) ??
      faults.find(({ retryable }) => !retryable) ??
      faults.at(0) ??
      answered;
    throw answered ?? unreached[0];
  });
}

/** Again and again while its failure may pass, for joinPatienceMs. At least twice: two silent hosts take all that time, and
 *  a member that was asked before them may only have been restarting. */
export async function withPatience<T>(
  { world, log, urls }: Joining,
  work: () => Promise<T>,
): Promise<T> {
  const began = world.monotonic();
  let toldAt = -Infinity;
  for (let tries = 1; ; tries += 1) {
    try {
      return await work();
    } catch (fault) {
      const now = world.monotonic();
      if (!(fault instanceof Fault) || isLasting(fault)) throw fault;
      if (tries > 1 && now - began > joinPatienceMs) throw gaveUp(fault);
      if (now - toldAt >= tellMs) {
        toldAt = now;
        log.write("info", "Waiting for the cluster", { join: urls, why: fault.message });
      }
      await sleep(world, pauseMs);
    }
  }
}

const isLasting = ({ retryable, members }: Fault): boolean =>
  !retryable && members["mayPass"] !== true;

function gaveUp(fault: Fault): Fault {
  const detail = `Cannot join within ${joinPatienceMs / 1_000} s: ${fault.message}`;
  return new Fault(fault.code, detail, { cause: fault, members: fault.members });
}

/** The peer port that the node at this URL has now, whatever its metadata says; none without an answer. Never rejects. */
export function peerPortAt(joining: Joining, url: string): Promise<readonly PeerPlace[]> {
  return askForPeers(joining, url, "/v1/cluster/join").catch(() => []);
}

async function askForPeers(
  joining: Joining,
  url: string,
  path?: string,
): Promise<readonly PeerPlace[]> {
  const { status, nodes, detail: said } = await askForCluster(joining, url, path);
  if (!Array.isArray(nodes) || !nodes.every(isObject)) {
    // A node that is starting or stopping says so with a code that passes.
    const code = status === 503 ? "node_unreachable" : "invalid_config";
    const words = typeof said === "string" ? ` (${JSON.stringify(said.slice(0, 200))})` : "";
    throw new Fault(
      code,
      `${url} answered ${status}${words} and is no Rivulet node that can be joined`,
    );
  }
  const places = placesOf(nodes);
  if (places.length > 0) return places;
  const detail = `The node at ${url} runs without a peer port; start it with --peer HOST:PORT first, on the same folder`;
  throw new Fault("invalid_config", detail);
}

function placesOf(nodes: readonly { readonly peer?: unknown }[]): readonly PeerPlace[] {
  return nodes.flatMap(({ peer }) => {
    const address = typeof peer === "string" ? parseAddress(peer) : null;
    return address === null ? [] : [{ host: address.host, port: address.port }];
  });
}

/** What the node's door tells of its cluster; nothing when it is no Rivulet node. */
async function askForCluster(
  { world, fetch }: Joining,
  url: string,
  path = "/v1/cluster",
): Promise<
  { readonly status: number } & Partial<Record<"clusterId" | "nodes" | "detail", unknown>>
> {
  using late = abortAfter(world, askMsMax);
  const { signal } = late;
  const headers = { accept: "application/json", "rivulet-consistency": "local" };
  try {
    const node = connect(url, fetch === undefined ? {} : { fetch });
    let response = await node.fetch(path, { headers, signal });
    // A node that wants credentials tells a stranger only its own peer port.
    if (response.status === 401 || response.status === 403)
      response = await node.fetch("/v1/cluster/join", { headers, signal });
    const body = await bodyOf(response, answerBytesMax).catch(() => null);
    const told = body && jsonOrNull(new TextDecoder().decode(body));
    signal.throwIfAborted();
    return { ...(isObject(told) && told), status: response.status };
  } catch (cause) {
    const why = fetchMessageOf(cause);
    const hint = cause instanceof RivuletError ? hintFor(url, cause) : "";
    throw new Fault("node_unreachable", `No answer from ${url} (${why})${hint}`, { cause });
  }
}

const requestFile = (dir: string): string => join(dir, "join.json");

/** The request id of the join under way; a fresh one is on the disk when it returns. */
export function joinRequestId(dir: string, world: World): JoinRequest["requestId"] {
  const text = readOrNull(requestFile(dir));
  const known = text === null ? null : /^\{"requestId":"([0-9a-f]{32})"\}\n$/.exec(text);
  if (known !== null) return known[1];
  const requestId = world.randomBytes(16).toHex();
  writeWhole(dir, requestFile(dir), `{"requestId":"${requestId}"}\n`);
  return requestId;
}

/** The join is over: it has an identity now, or was refused for good. */
export function forgetRequest(dir: string): void {
  rmSync(requestFile(dir), { force: true });
}

/** Of what askMembers() has rejected with: no member was reached. A dead host refuses nothing, it is silent. */
export const isUnanswered = ({ code, members }: Fault): boolean =>
  (code === "node_unreachable" || members["isSilent"] === true) && members["isAnswer"] !== true;

/** For a member that has lost its newest flat file, and reaches no other. */
export const lastResortAdvice = (clusterId: string | null): string =>
  "\nStart the other nodes: this one takes everything from them. If fewer than a majority can start: rivulet cluster recover --url URL." +
  `\nOnly if none of them can ever start: copy this folder, and start this node, and no other, once with --accept-loss --cluster-id ${clusterId}. ` +
  "The cluster then has only what is left here.";

/** What a person reads beside a refusal's own words. */
export function joinAdvice(fault: Fault): string {
  if (fault.members["invitation"] === true) return "";
  if (fault.code === "peer_authentication_failed")
    return "\nGive this node the --cluster-secret-file, or certificates of the authority, of the others.";
  return codes[fault.code].retryable
    ? "\nDoes a majority of the cluster run (rivulet cluster status --url URL), and do its nodes use --secure or --peer-tls-*?" +
        "\nIf its majority is lost for good: rivulet cluster recover --url URL, then this command again." +
        "\nIf the nodes in this folder's peers.json are gone: delete that file, and give --join URL."
    : "";
}

function hintFor(url: string, error: RivuletError): string {
  if (isUntrusted(error)) return untrustedHint;
  const { code } = Object(error.cause) as { readonly code?: unknown };
  return code === "ECONNRESET" && url.startsWith("http:") ? secureHint : "";
}
