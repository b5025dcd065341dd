// `rivulet start --nodes N`: how each node's command line differs from the one that was typed. The last flag wins.
//
//   DIR/1 .. DIR/N        the nodes' data folders
//   DIR/machine           their machine's name, unless --machine gives one: host names repeat, and change with a container
//   DIR/cluster-secret    by which they join each other, where keys are on and nothing else lets them

import { hostname } from "node:os";
import { join } from "node:path";
import { addressText, parseAddress } from "../address.ts";
import { isThere } from "../file-presence.ts";
import { makeFolders } from "../journal/file-sync.ts";
import { authorityFile, identityFile, readOrNull, writeSecret } from "../node/data-folder.ts";
import type { Options } from "../options/table.ts";
import { systemWorld } from "../world.ts";
import type { Invocation } from "./commands.ts";
import { WrongUsage } from "./failure.ts";
import { protectionOf } from "./safe-defaults.ts";
import { secretOption } from "./secret-option.ts";

const usualPeer = "127.0.0.1:7490";

/** Nodes are numbered from 1, as their folders are; the cluster gives them its own ids. */
export class MachineNodes {
  readonly numbers: readonly number[];
  readonly #options: Options & { readonly peer: string };
  readonly #isSecure: boolean;
  /** Else each node takes the next free port, as a single one does. */
  readonly #namesKafka: boolean;
  readonly #namesRegistry: boolean;
  readonly #shared: Readonly<Record<string, string | null>>;

  /** Makes the folder. Throws WrongUsage. */
  constructor(call: Invocation) {
    const options = { ...call.options, peer: call.options.peer ?? usualPeer };
    this.#options = options;
    this.#namesKafka = call.origins.has("kafka") || options.kafkaAdvertise !== null;
    this.#namesRegistry = call.origins.has("registry");
    this.numbers = Array.from({ length: options.nodes }, (_, i) => i + 1);
    this.#checkFolder();
    this.#checkPorts();
    const data = this.folder(this.numbers.find((n) => this.isMember(n)) ?? 1);
    const { isSecure, auth } = protectionOf({ ...call, options: { ...options, data } });
    this.#isSecure = isSecure;
    const proof =
      secretOption(call, "clusterSecret") ?? secretOption(call, "invite") ?? options.peerTlsCert;
    const needsSecret =
      proof === null && (isSecure || (auth !== undefined && call.options.peer === null));
    makeFolders(options.data);
    const host = hostname()
      .replaceAll(/[^\w.-]/g, "")
      .slice(0, 50);
    if (needsSecret) this.#kept("cluster-secret", systemWorld.randomBytes(32).toHex());
    this.#shared = {
      nodes: "1",
      machine:
        options.machine ?? this.#kept("machine", `${host}-${systemWorld.randomBytes(3).toHex()}`),
      "cluster-secret-file": needsSecret ? join(options.data, "cluster-secret") : null,
    };
  }

  folder(n: number): string {
    return join(this.#options.data, String(n));
  }

  isMember(n: number): boolean {
    return isThere(identityFile(this.folder(n)));
  }

  /** Of the node's HTTP door. */
  url(n: number): string {
    const { http, advertiseHttp, tlsCert, hosts } = this.#options;
    const scheme = this.#isSecure || tlsCert !== null ? "https" : "http";
    const url = new URL(advertiseHttp ?? `${scheme}://${countedUp(http, 1)}`);
    if (["0.0.0.0", "[::]"].includes(url.hostname))
      url.hostname = (tlsCert && hosts[0]) ?? "127.0.0.1";
    url.port = String(Number(url.port || (url.protocol === "https:" ? 443 : 80)) + n - 1);
    return url.origin;
  }

  /** For a start now. Node 1 too joins the others where its folder is new: it must not found a second cluster. */
  flags(n: number): readonly string[] {
    const { http, peer, kafka, kafkaAdvertise, advertisePeer, advertiseHttp, ca, tlsCert } =
      this.#options;
    const joins = this.#options.join.length === 0 && (n > 1 || !this.isMember(n));
    const members = joins
      ? this.numbers.filter((other) => other !== n && this.isMember(other))
      : [];
    const needsCa = this.#isSecure && (ca ?? tlsCert) === null && members.length > 0;
    const values = {
      ...this.#shared,
      data: this.folder(n),
      http: countedUp(http, n),
      peer: countedUp(peer, n),
      kafka: this.#namesKafka ? countedUp(kafka, n) : null,
      registry: this.#namesRegistry ? countedUp(this.#options.registry, n) : null,
      connect: this.#options.connect === "off" ? null : countedUp(this.#options.connect, n),
      s2: this.#options.s2 === "off" ? null : countedUp(this.#options.s2, n),
      ksql: this.#options.ksql === "off" ? null : countedUp(this.#options.ksql, n),
      "kafka-advertise": countedUp(kafkaAdvertise, n),
      "advertise-peer": countedUp(advertisePeer, n),
      "advertise-http": advertiseHttp && this.url(n),
      ca: needsCa ? authorityFile(this.folder(members[0])) : null,
    };
    return [
      ...Object.entries(values).flatMap(([flag, value]) =>
        value === null ? [] : `--${flag}=${value}`,
      ),
      ...members.map((other) => `--join=${this.url(other)}`),
      ...(this.#isSecure ? ["--secure"] : []),
    ];
  }

  /** What the file holds; `fresh` at the first start. */
  #kept(name: string, fresh: string): string {
    const file = join(this.#options.data, name);
    const known = readOrNull(file)?.trim();
    if (!known) writeSecret(file, `${fresh}\n`);
    return known || fresh;
  }

  #checkFolder(): void {
    const { data, nodes } = this.#options;
    if (this.#options.replaceNode !== null)
      throw new WrongUsage(
        "--replace names one node. With --nodes, join as a new machine, then remove the lost nodes: rivulet cluster remove",
      );
    if (isThere(identityFile(data)))
      throw new WrongUsage(
        `${data} holds a single node. For --nodes, move all that is in it to ${this.folder(1)}`,
      );
    if (this.isMember(nodes + 1))
      throw new WrongUsage(
        `${data} holds more than ${nodes} nodes. For fewer, remove the last from the cluster (rivulet cluster remove), then delete their folders`,
      );
  }

  #checkPorts(): void {
    const { nodes } = this.#options;
    const firsts = (["http", "peer", "kafka", "registry"] as const).flatMap((flag) => {
      const port = parseAddress(this.#options[flag])?.port ?? 0;
      const isNamed = {
        http: true,
        peer: true,
        kafka: this.#namesKafka && port > 0,
        registry: this.#namesRegistry && port > 0,
      };
      return isNamed[flag] ? { flag, port } : [];
    });
    for (const { flag, port } of firsts) {
      const what = `--nodes ${nodes} counts ports up from --${flag}`;
      if (port === 0 || port + nodes > 65_536)
        throw new WrongUsage(`${what}, which must be 1 to ${65_536 - nodes}, got ${port}`);
      const other = firsts.find(
        (one) => one.flag !== flag && one.port >= port && one.port < port + nodes,
      );
      if (other !== undefined)
        throw new WrongUsage(
          `${what}, ${port} to ${port + nodes - 1}: give --${other.flag} another one than ${other.port}`,
        );
    }
  }
}

/** "off" and port 0 stay. */
function countedUp(text: string | null, n: number): string | null {
  const address = parseAddress(text ?? "");
  if (address === null || address.port === 0) return text;
  return addressText({ host: address.host, port: address.port + n - 1 });
}
