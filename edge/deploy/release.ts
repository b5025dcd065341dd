// Makes the files of a release in out/release. It publishes nothing.
//
//   bun edge/deploy/release.ts [PLATFORM ...]       all platforms when none is named
//
//   rivulet-PLATFORM.gz            the executable
//   rivulet-PLATFORM.cdx.json      what is in it: an SBOM in CycloneDX 1.6
//   licences.txt, install.sh
//   SHA256SUMS                     of all these, as sha256sum --check reads it

import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import manifest from "../../package.json" with { type: "json" };
import { buildExecutable } from "./executable.ts";
import {
  addonPackage,
  addonPrefixes,
  bunPackage,
  locked,
  packageRoot,
  platforms,
  platformsAsked,
  type AddonUser,
  type Platform,
} from "./platforms.ts";

const named = platformsAsked("bun edge/deploy/release.ts [PLATFORM ...]");
const wanted = named.length > 0 ? named : (Object.keys(platforms) as Platform[]);
const folder = join(packageRoot, "out", "release");
const sums: string[] = [];

rmSync(folder, { recursive: true, force: true });
mkdirSync(folder, { recursive: true });
const used = new Set(["bun"]);
for (const platform of wanted) {
  const { path, packages } = await buildExecutable(platform);
  const bytes = readFileSync(path);
  add(`rivulet-${platform}.gz`, gzipSync(bytes));
  add(`rivulet-${platform}.cdx.json`, sbomOf(platform, { packages, sha256: sha256Of(bytes) }));
  for (const name of packages) used.add(name);
}
const ownLicence = readFileSync(join(packageRoot, "LICENSE"), "utf8");
add("licences.txt", [ownLicence, ...[...used].sort().map(licenceOf)].join(`\n${"-".repeat(80)}\n`));
add("install.sh", readFileSync(join(import.meta.dirname, "install.sh")));
writeFileSync(join(folder, "SHA256SUMS"), sums.join(""));
console.log(folder);

function add(name: string, contents: string | Uint8Array): void {
  writeFileSync(join(folder, name), contents);
  sums.push(`${sha256Of(contents)}  ${name}\n`);
}

function sha256Of(contents: string | Uint8Array): string {
  return createHash("sha256").update(contents).digest("hex");
}

/** Down to npm's packages: what Bun and the addons were compiled from is not listed. */
function sbomOf(
  platform: Platform,
  { packages, sha256 }: { readonly packages: readonly string[]; readonly sha256: string },
): string {
  const addons = Object.keys(addonPrefixes).map((user) =>
    addonPackage(user as AddonUser, platform),
  );
  const component = {
    type: "application",
    name: `rivulet-${platform}`,
    version: manifest.version,
    licenses: [{ expression: manifest.license }],
    hashes: [{ alg: "SHA-256", content: sha256 }],
  };
  const components = Array.from(
    new Set([bunPackage(platform), ...addons, ...packages]),
    componentOf,
  );
  const sbom = { bomFormat: "CycloneDX", specVersion: "1.6", version: 1, metadata: { component } };
  return `${JSON.stringify({ ...sbom, components }, null, 2)}\n`;
}

/** `path`: below node_modules. */
function componentOf(path: string): object {
  const { version, integrity, license } = locked(path);
  const name = path.replace(/^.*\/node_modules\//, "");
  const content = Buffer.from(integrity.replace("sha512-", ""), "base64").toString("hex");
  return {
    type: "library",
    "bom-ref": path,
    name,
    version,
    purl: `pkg:npm/${name.replace("@", "%40")}@${version}`,
    licenses: license === undefined ? [] : [{ expression: license }],
    hashes: [{ alg: "SHA-512", content }],
  };
}

function licenceOf(path: string): string {
  const { version, license = "see below" } = locked(path);
  const installed = join(packageRoot, "node_modules", path);
  const files = existsSync(installed) ? readdirSync(installed) : [];
  const texts = files
    .filter((file) => /^(licen[cs]e|notice)/i.test(file))
    .map((file) => readFileSync(join(installed, file), "utf8"));
  return [`${path} ${version} (${license})`, ...texts].join("\n\n");
}
