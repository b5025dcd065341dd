// Needs code for the first time while the process has no file descriptor left. Prints what came of it once there are some.

import { closeSync, mkdirSync, openSync } from "node:fs";
import { WorkerPort } from "../../src/journal/worker-port.ts";
import { ClusterTls } from "../../src/node/cluster-tls.ts";
import { Lazy } from "../../src/node/lazy.ts";
import { silentLog } from "../../src/node/logs.ts";
import { processNetwork, type PeerOptions } from "../../src/node/peering.ts";
import { verifyJwt } from "../../src/security/jwt.ts";
import { systemWorld as world } from "../../src/world.ts";

const listen = { host: "127.0.0.1", port: 1, loopback: true };
const options = { listen, join: [] } as unknown as PeerOptions;
const network = await processNetwork(options, { world, log: silentLog });
const usedPart = (): Lazy<object> =>
  new Lazy(world, {
    load: () => import("../../src/s2/s2.ts"),
    use: { exists: () => true, onChange: () => undefined },
  });
const [kept, closed] = [usedPart(), usedPart()];
const { cert, key, publicKey, dir } = JSON.parse(process.argv[2]);
mkdirSync(`${dir}/tls`);
const tls = new ClusterTls({ world, log: silentLog, dir, names: ["a"], ca: cert });
tls.keepAuthorityKey(key);

const taken: number[] = [];
try {
  for (;;) taken.push(openSync("/dev/null", "r"));
} catch {
  // None is left.
}
const discovered = await network.discover?.();
kept.start();
closed.start();
const port = new WorkerPort<{ readonly missing: () => void }>("large-batch-worker");
const called = port.call("missing").catch(() => (port.dead ? "died" : "answered"));
const wanted = { key: "x", issuer: "shop", audience: "c", ttlMsMax: 1, world };
const verified = verifyJwt("a.b.c", wanted).then((outcome) => outcome.ok || outcome.code, String);
const certified = tls.certify({ nodeId: 2, publicKey, names: ["b"] }).then(({ ok }) => ok, String);
await new WorkerPort("large-batch-worker").close();
await closed.close(0);
for (const fd of taken) closeSync(fd);
const thread = await called;
await port.close();
console.log(
  JSON.stringify({
    discovered,
    thread,
    certified: await certified,
    token: await verified,
    loaded: Object.keys((await kept.loading) ?? {}),
  }),
);
