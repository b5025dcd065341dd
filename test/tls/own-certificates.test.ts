// The dates and names of the operator's certificates.

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseAddress } from "../../src/address.ts";
import { filesOf, namingOptions } from "../../src/cli/start-tls.ts";
import { doorTls } from "../../src/node/door-tls.ts";
import { silentLog } from "../../src/node/logs.ts";
import type { Options } from "../../src/options/table.ts";
import { CertificateFiles } from "../../src/tls/certificate-files.ts";
import type { PeerTls } from "../../src/transport/peer-auth.ts";
import { systemWorld } from "../../src/world.ts";
import { chainedTls, crossSigned, tlsOf } from "../transport/certificates.ts";

const dir = mkdtempSync(join(tmpdir(), "rivulet-own-certificates-"));
afterAll(() => rmSync(dir, { recursive: true }));
const dayMs = 86_400_000;
const link = "authority";

const daysLeft = (options: object): number =>
  Math.round((doorTls({ options } as never, null as never).expiresAt() - Date.now()) / dayMs);

test("the time left is that of the issuer that ends first, and of no other authority", () => {
  const [short, other] = [chainedTls({ link, rootDays: 3 }), tlsOf("other")];
  const damaged = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  expect([
    daysLeft({ tls: { cert: chainedTls({ link, linkDays: 2 }).cert } }),
    daysLeft({ peer: { tls: { ...short, ca: other.ca + short.ca } } }),
    daysLeft({ peer: { tls: { ...other, ca: short.ca + other.ca } } }),
    daysLeft({ tls: { cert: other.cert + damaged } }),
  ]).toEqual([2, 3, 30, 30]);
});

test("of a renewed or cross-signed root, the certificate that the nodes trust counts", () => {
  const { leaf, root, cross, back, old } = crossSigned();
  const left = [
    { cert: leaf + root(50), ca: root(3) },
    { cert: leaf + cross, ca: root(3) },
    { cert: leaf + cross, ca: old + root(50) },
    { cert: leaf + cross, ca: old },
    { cert: leaf + root(3), ca: root(3) + root(50) },
    { cert: leaf + cross + back },
  ].map((tls) => daysLeft({ peer: { tls } }));
  expect(left).toEqual([3, 3, 30, 2, 30, 30]);
});

const paths = { cert: join(dir, "cert"), key: join(dir, "key") };

function write({ cert, key }: PeerTls): void {
  writeFileSync(paths.cert, cert);
  writeFileSync(paths.key, key);
}

/** Whether `next` has replaced a certificate for 30 days, after each of these days. */
function replacesAfter(next: PeerTls, days: readonly number[]): readonly boolean[] {
  write(tlsOf("first"));
  const files = new CertificateFiles(paths);
  write(next);
  return days.map((day) => {
    const now = () => Date.now() + day * dayMs;
    files.watch({ ...systemWorld, now, setTimer: () => ({ cancel() {} }) }, silentLog);
    return files.cert === next.cert;
  });
}

test("an expired certificate replaces only one that has expired too", () => {
  expect(replacesAfter(chainedTls({ link, days: 2 }), [3, 31])).toEqual([false, true]);
});

test("a certificate that is not valid yet is taken when its time has come", () => {
  expect(replacesAfter(chainedTls({ link, fromDays: 2 }), [1, 3])).toEqual([false, true]);
});

test("a file that is cut within its issuer replaces nothing", () => {
  const next = chainedTls({ link });
  const issuerAt = next.cert.indexOf(next.linkCert);
  const cuts = [issuerAt + 12, issuerAt + 100, -10].map((end) => next.cert.slice(0, end));
  const taken = cuts.flatMap((cert) => replacesAfter({ ...next, cert }, [0]));
  expect(taken).toEqual([false, false, false]);
});

test.each(["ca", "clientCa"] as const)("a %s file that is cut short drops no authority", (part) => {
  const path = join(dir, part);
  const whole = tlsOf("first").ca + tlsOf("other").ca;
  writeFileSync(path, whole);
  const files = new CertificateFiles({ [part]: path });
  const second = tlsOf("first").ca.length;
  for (const end of [-100, second + 1, second + 5, second + 9]) {
    writeFileSync(path, whole.slice(0, end));
    files.reload(Date.now(), silentLog);
    expect(files[part]).toBe(whole);
  }
});

test.each(["ca", "clientCa"] as const)(
  "a %s file with a damaged authority is not taken",
  (part) => {
    const path = join(dir, part);
    const [first, other] = [tlsOf("first").ca, tlsOf("other").ca];
    writeFileSync(path, first + other);
    const files = new CertificateFiles({ [part]: path });
    const withoutLine = first.split("\n").toSpliced(3, 1).join("\n");
    for (const damaged of [withoutLine, first.slice(1), `${first.slice(0, 200)}\n`]) {
      writeFileSync(path, first + damaged + other);
      files.reload(Date.now(), silentLog);
      expect(files[part]).toBe(first + other);
    }
    writeFileSync(path, `# A comment\n${other}\n${first}`);
    files.reload(Date.now(), silentLog);
    expect(files[part]).toStartWith("# A comment");
  },
);

/** Whether each set of files is taken in turn at the peer port of a node that others call by that address. */
function peerTakes(advertisePeer: string, first: PeerTls, ...later: PeerTls[]): readonly boolean[] {
  const peerTlsCa = join(dir, "ca");
  const put = (tls: PeerTls): void => {
    write(tls);
    writeFileSync(peerTlsCa, tls.ca);
  };
  put(first);
  const own = { peerTlsCert: paths.cert, peerTlsKey: paths.key, peerTlsCa, advertisePeer };
  const peers = filesOf({ tlsCert: null, clientCa: null, ...own } as Options, null).peers!;
  return later.map((tls) => {
    put(tls);
    peers.reload(Date.now(), silentLog);
    return peers.cert === tls.cert && peers.ca === tls.ca;
  });
}

test("a node's certificate and authorities replace those that work only if they go together", () => {
  const [first, other] = [tlsOf("first"), tlsOf("other")];
  const halves = [
    { ...other, ca: first.ca },
    { ...first, ca: other.ca },
  ];
  const both = first.ca + other.ca;
  const steps = [{ ...first, ca: both }, { ...other, ca: both }, other];
  expect(peerTakes("127.0.0.1:1", first, ...halves)).toEqual([false, false]);
  expect(peerTakes("127.0.0.1:1", first, ...steps)).toEqual([true, true, true]);
  expect(peerTakes("127.0.0.1:1", halves[0], halves[1], first)).toEqual([true, true]);
});

test("a node's certificate must go on naming the address at which the others call it", () => {
  const first = tlsOf("first");
  const taken = ["127.0.0.1:1", "10.0.0.1:1"].flatMap((address) =>
    peerTakes(address, first, chainedTls({ link, leaf: "nameless" })),
  );
  expect(taken).toEqual([false, true]);
});

test("a node's certificate must be for servers, and its root among the authorities", () => {
  const [first, chained] = [tlsOf("first"), chainedTls({ link })];
  const { linkCert, ca } = chained;
  const later = [
    chainedTls({ link, leaf: "for clients" }),
    { ...chained, ca: linkCert },
    { ...chained, ca: first.ca + linkCert },
    { ...chained, cert: chained.cert.replace(linkCert, ""), ca: linkCert + ca },
  ];
  expect(peerTakes("127.0.0.1:1", first, ...later)).toEqual([false, false, false, true]);
});

test.each([
  ["bun", ["-e"]],
  ["deno", ["eval", "--no-lock"]],
])(
  "on %s, a wildcard stands for one label, in capitals too",
  async (runtime, how) => {
    const { cert } = chainedTls({ link, leaf: "wildcard" });
    const program = `import { isValidFor } from "./src/tls/certificate.ts";
      const hosts = ["a.log.example", "A.Log.example", "a.log.example.", "a.b.log.example"];
      console.log(hosts.map((host) => isValidFor(${JSON.stringify(cert)}, host)).join())`;
    const cwd = join(import.meta.dir, "../..");
    const { stdout } = Bun.spawn([join(cwd, "node_modules/.bin", runtime), ...how, program], {
      cwd,
    });
    expect(await new Response(stdout).text()).toBe("true,true,true,false\n");
  },
  60_000,
);

const askedAt = (host: string, given = {}) => {
  const ports = { http: "0.0.0.0:1", kafka: `${host}:2`, listen: parseAddress(`${host}:3`)! };
  const kafka = { kafkaAdvertise: null, kafkaGateway: null };
  const all = { ...ports, ...kafka, advertisePeer: null, advertiseHttp: null, ...given };
  return namingOptions(tlsOf("first").cert, all, all).join(" ");
};

test("an option is asked for where a client is sent to an address that the certificate lacks", () => {
  for (const host of ["10.0.0.1", "[fd00::1]"])
    expect(askedAt(host)).toBe("--kafka-advertise NAME:2 --advertise-http https://NAME:1");
  expect(askedAt("127.0.0.1")).toBe("");
  for (const kafka of [{ kafka: "off" }, { kafkaAdvertise: "a:2" }, { kafkaGateway: "a:2" }])
    expect(askedAt("10.0.0.1", { ...kafka, advertiseHttp: "https://a" })).toBe("");
});
