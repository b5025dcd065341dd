// The platforms that have an executable, and the packages that hold their native code: Bun itself, and four addons.
//
// Promise: what is not installed is fetched by `npm pack` in the version of package-lock.json, and used only when it has
// the checksum that stands there. It is kept below out/platforms.

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";

export const packageRoot = resolve(import.meta.dirname, "..", "..");

/** By the name of its file, rivulet-NAME: how Bun's packages and those of addons call it. */
export const platforms = {
  "linux-x64": { bun: "linux-x64", addon: "linux-x64-gnu" },
  "linux-arm64": { bun: "linux-aarch64", addon: "linux-arm64-gnu" },
  "linux-x64-musl": { bun: "linux-x64-musl", addon: "linux-x64-musl" },
  "linux-arm64-musl": { bun: "linux-aarch64-musl", addon: "linux-arm64-musl" },
  "darwin-arm64": { bun: "darwin-aarch64", addon: "darwin-arm64" },
  "darwin-x64": { bun: "darwin-x64", addon: "darwin-x64" },
} as const;

export type Platform = keyof typeof platforms;

/** Packages that load an addon, with the beginning of the name of the package that has it. */
export const addonPrefixes = {
  libsql: "@libsql/",
  "@node-rs/crc32": "@node-rs/crc32-",
  snappy: "@napi-rs/snappy-",
  "lz4-napi": "@antoniomuso/lz4-napi-",
} as const;

export type AddonUser = keyof typeof addonPrefixes;

const isPlatform = (name: string): name is Platform => Object.hasOwn(platforms, name);

/** Those on the command line. Anything else there ends the process, with the usage. */
export function platformsAsked(usage: string): readonly Platform[] {
  const names = process.argv.slice(2);
  if (names.every(isPlatform)) return names;
  process.stderr.write(
    `Usage: ${usage}\nPLATFORM is one of ${Object.keys(platforms).join(", ")}\n`,
  );
  return process.exit(names.includes("--help") ? 0 : 2);
}

export function thisPlatform(): Platform {
  // Of this process: a machine may have both C libraries.
  const isMusl =
    process.platform === "linux" && readFileSync("/proc/self/maps", "utf8").includes("ld-musl");
  const name = `${process.platform}-${process.arch}${isMusl ? "-musl" : ""}`;
  if (isPlatform(name)) return name;
  throw new Error(`There is no executable for ${name}`);
}

export const bunPackage = (platform: Platform): string => `@oven/bun-${platforms[platform].bun}`;

export const addonPackage = (user: AddonUser, platform: Platform): string =>
  addonPrefixes[user] + platforms[platform].addon;

/** The path of the platform's Bun. */
export function bunFor(platform: Platform): string {
  const name = bunPackage(platform);
  const isRunning = platform === thisPlatform() && Bun.version === locked(name).version;
  return isRunning ? process.execPath : join(fetched(name), "bin", "bun");
}

/** The path of the .node file. */
export function addonFor(user: AddonUser, platform: Platform): string {
  const name = addonPackage(user, platform);
  const installed = join(packageRoot, "node_modules", name);
  const folder = existsSync(installed) ? installed : fetched(name);
  const file = readdirSync(folder).find((one) => one.endsWith(".node"));
  if (file === undefined) throw new Error(`${name} has no addon`);
  return join(folder, file);
}

/** A package as package-lock.json has it. */
export interface Locked {
  readonly version: string;
  /** "sha512-" and base64. */
  readonly integrity: string;
  readonly license?: string;
}

const lock = JSON.parse(readFileSync(join(packageRoot, "package-lock.json"), "utf8")) as {
  readonly packages: Readonly<Record<string, Locked | undefined>>;
};

/** `name`: its path below node_modules. Throws where it is not there. */
export function locked(name: string): Locked {
  const row = lock.packages[`node_modules/${name}`];
  if (row === undefined) throw new Error(`package-lock.json does not have ${name}`);
  return row;
}

function fetched(name: string): string {
  const { version, integrity } = locked(name);
  const folder = join(packageRoot, "out", "platforms", `${name.replace("/", "+")}@${version}`);
  if (existsSync(folder)) return folder;
  const scratch = `${folder}.${process.pid}`;
  mkdirSync(scratch, { recursive: true });
  try {
    execFileSync("npm", ["pack", "--loglevel=error", `${name}@${version}`], { cwd: scratch });
    const [tarball] = readdirSync(scratch);
    const hash = createHash("sha512").update(readFileSync(join(scratch, tarball)));
    const found = `sha512-${hash.digest("base64")}`;
    if (found !== integrity) throw new Error(`${name} must be ${integrity}, got ${found}`);
    execFileSync("tar", ["-xzf", tarball], { cwd: scratch });
    renameSync(join(scratch, "package"), folder);
    return folder;
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}
