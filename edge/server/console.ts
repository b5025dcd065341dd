// Serves the web console at /console/: the files that edge/console/build.ts made, and its page for every other address.
//
// Promise: nothing is read or built before somebody asks. The files are public and hold no data: the page asks /v1 as
// everybody does. Its policy lets nothing run but its own script, and nothing be loaded from elsewhere.

import { Buffer } from "node:buffer";
import { existsSync, readFileSync } from "node:fs";
import { refuse } from "../../src/errors.ts";
import { loadOnRequest } from "../../src/late-load.ts";
import { packageUrl } from "../../src/program-files.ts";
import type { HttpAnswer } from "../http/message.ts";
import { zlib } from "./content-encoding.ts";
import { problemResponse } from "./problem.ts";
import type { RequestContext } from "./request-context.ts";
import { respond } from "./response-headers.ts";

const root = "/console/";
/** Far deeper than any address of the console. Each link of the page grows with the depth. */
const depthMax = 16;

const policyHeaders = {
  "content-security-policy": [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    // The fonts lie in the style sheet.
    "font-src data:",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join("; "),
  "referrer-policy": "same-origin",
} as const;

interface BuiltFile {
  readonly type: string;
  readonly gzip: Uint8Array;
  /** Unpacked for the first who needs it. All files are text. */
  text?: string;
}

type Files = ReadonlyMap<string, BuiltFile>;

const build = loadOnRequest(buildInCheckout);
let files: Files | null = null;

export const isConsolePath = (path: string): boolean => `${path}/`.startsWith(root);

/** From / or /console. Relative, so that a proxy's prefix stays. */
export function redirectToConsole(context: RequestContext): HttpAnswer {
  context.ownHeaders["location"] = `.${root}`;
  return respond(context, { status: 302, type: null }, null);
}

/** The answer to a GET or HEAD of a path for which isConsolePath() holds. not_found where the console was never built. */
export async function answerConsole(context: RequestContext): Promise<HttpAnswer> {
  if (!context.path.startsWith(root)) return redirectToConsole(context);
  await build();
  files ??= readFiles();
  if (files === null) return problemResponse(notBuilt, context);
  const rest = context.path.slice(root.length);
  const name = /^[^/]+\.\w+$/.test(rest) ? rest : "index.html";
  const file = files.get(name);
  const depth = rest.split("/", depthMax + 1).length;
  if (file === undefined || depth > depthMax) return problemResponse(noSuchFile, context);
  const headers = Object.assign(context.ownHeaders, policyHeaders);
  const head = { status: 200, type: file.type };
  if (name === "index.html") return respond(context, head, pageAt(depth, file));
  // These names hold a hash of their contents.
  if (name.includes("-")) headers["cache-control"] = "public, max-age=31536000, immutable";
  const takesGzip = /\bgzip\s*(?:,|$)/.test(context.headers["accept-encoding"] ?? "");
  if (takesGzip) headers["content-encoding"] = "gzip";
  return respond(context, head, takesGzip ? file.gzip : textOf(file));
}

/** The page with its links relative to an address so deep below /console/, so that a proxy's prefix stays. */
function pageAt(depth: number, page: BuiltFile): string {
  return textOf(page).replaceAll('="/', `="${"../".repeat(depth)}`);
}

const textOf = (file: BuiltFile): string => (file.text ??= zlib().gunzipSync(file.gzip).toString());

const notBuilt = refuse(
  "not_found",
  "The console is not built: run `npm install && npm run build:console` in the checkout",
);
const noSuchFile = refuse("not_found", "The console has no such file; load its page again");

/** In a process of its own, so that the node does not keep the bundler's memory. The package has no sources to build
 *  from, and Deno no bundler: there, and where the build fails, the last build is served. */
async function buildInCheckout(): Promise<void> {
  const script = packageUrl("edge/console/build.ts");
  if (typeof Bun === "undefined" || !existsSync(script)) return;
  const command = [process.execPath, Bun.fileURLToPath(script)];
  await Bun.spawn(command, { stdout: "ignore", timeout: 60_000 }).exited;
}

function readFiles(): Files | null {
  const url = packageUrl("dist/console.json");
  if (!existsSync(url)) return null;
  const stored = JSON.parse(readFileSync(url, "utf8")) as Readonly<
    Record<string, { readonly type: string; readonly gzip: string }>
  >;
  return new Map(
    Object.entries(stored).map(([name, { type, gzip }]) => [
      name,
      { type, gzip: Buffer.from(gzip, "base64") },
    ]),
  );
}
