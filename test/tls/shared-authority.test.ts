// Without the cluster's secret, no client's certificate may come to pass for a node's.

import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { filesOf } from "../../src/cli/start-tls.ts";
import type { Options } from "../../src/options/table.ts";
import { mayShareAuthority } from "../../src/tls/certificate.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { renewedAuthority, tlsOf } from "../transport/certificates.ts";

const [nodes, clients, others] = ["nodes", "clients", "others"].map(tlsOf);
/** The nodes' file keeps the authority of their certificate: without it, it is not taken. */
const withOthers = { clients: others.ca, nodes: others.ca + nodes.ca };

function started(secret: string | null) {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-authorities-"));
  const write = (name: string, pem: string): string => {
    writeFileSync(join(dir, name), pem);
    return join(dir, name);
  };
  const [tlsCert, tlsKey] = [write("cert", nodes.cert), write("key", nodes.key)];
  const cas = { clientCa: write("clients", clients.ca), peerTlsCa: write("nodes", nodes.ca) };
  const options = { tlsCert, tlsKey, peerTlsCert: tlsCert, peerTlsKey: tlsKey, ...cas };
  const { doors, peers } = filesOf(options as Options, { secret });
  const levels: string[] = [];
  const reload = () => {
    for (const one of [doors, peers])
      one?.reload(Date.now(), { write: (level) => void levels.push(level) });
    return { clients: doors?.clientCa, nodes: peers?.ca };
  };
  return { dir, write, reload, levels, [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
}

for (const file of ["clients", "nodes"] as const)
  test(`a reload gives the ${file} a shared authority only beside a secret`, () => {
    using node = started(null);
    node.write(file, clients.ca + nodes.ca);
    node.reload();
    expect(node.reload()).toEqual({ clients: clients.ca, nodes: nodes.ca });
    expect(node.levels).toEqual(["warn"]);
    node.write(file, withOthers[file]);
    expect(node.reload()[file]).toBe(withOthers[file]);

    using guarded = started("secret");
    guarded.write(file, clients.ca + nodes.ca);
    expect(guarded.reload()[file]).toBe(clients.ca + nodes.ca);
  });

test("of two files that change to one authority at once, the second is refused", () => {
  using node = started(null);
  for (const [file, pem] of Object.entries(withOthers)) node.write(file, pem);
  expect(node.reload()).toEqual({ clients: others.ca, nodes: nodes.ca });
});

test("config and start refuse a shared authority", async () => {
  using node = started(null);
  const flags = [
    "--data ~/data --auth on --tls-cert ~/cert --tls-key ~/key --client-ca ~/nodes",
    "--peer 127.0.0.1:1 --peer-tls-cert ~/cert --peer-tls-key ~/key --peer-tls-ca ~/nodes",
  ];
  for (const command of ["config", "start"]) {
    const { code, err } = await runLine([command, ...flags].join(" ").replaceAll("~", node.dir));
    expect(err).toContain("clients might join as nodes");
    expect(code).toBe(2);
  }
});

test("an authority that was renewed with its key is the same one", () => {
  const [before, after] = renewedAuthority();
  expect(mayShareAuthority({ clients: after, nodes: before })).toBe(true);
});

test("an authority counts under PEM's older label too, as it does for TLS", () => {
  const relabelled = nodes.ca.replaceAll("CERTIFICATE", "X509 CERTIFICATE");
  expect(mayShareAuthority({ clients: relabelled, nodes: nodes.ca })).toBe(true);
});
