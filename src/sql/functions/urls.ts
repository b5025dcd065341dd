// Functions of URLs. A URL is cut as RFC 3986 says and nothing is normalised, where the platform's URL would drop a
// default port and refuse a relative one.

import { Buffer } from "node:buffer";
import { fail } from "../errors.ts";
import { quoted } from "../values.ts";
import { scalar } from "./definition.ts";

type Parts = Partial<Record<"scheme" | "host" | "port" | "path" | "query" | "fragment", string>>;

const extraction = (name: string, description: string, part: keyof Parts) =>
  scalar(name, description, { "url STRING -> STRING": (url: string) => partOf(url, part) });

export const urls = [
  scalar("URL_DECODE_PARAM", "A parameter as a form encodes it, decoded.", {
    "text STRING -> STRING": (text: string) => decoded(text.replaceAll("+", " ")),
  }),
  scalar("URL_ENCODE_PARAM", "A text as a form encodes a parameter.", {
    "text STRING -> STRING": (text: string) =>
      new URLSearchParams({ "": text }).toString().slice(1),
  }),
  extraction("URL_EXTRACT_FRAGMENT", "What stands behind the #.", "fragment"),
  extraction("URL_EXTRACT_HOST", "The host.", "host"),
  scalar("URL_EXTRACT_PARAMETER", "The first value of a parameter of the query.", {
    "url STRING, name STRING -> STRING": (url: string, name: string) => {
      for (const parameter of partsOf(url).query?.split("&") ?? []) {
        const [key, ...value] = parameter.split("=");
        if (decoded(key) === name) return decoded(value.join("="));
      }
      return null;
    },
  }),
  extraction("URL_EXTRACT_PATH", "The path.", "path"),
  scalar("URL_EXTRACT_PORT", "The port, where one is written.", {
    "url STRING -> INTEGER": (url: string) => {
      const { port } = partsOf(url);
      return port ? Number(port) : null;
    },
  }),
  extraction("URL_EXTRACT_PROTOCOL", "The scheme, such as https.", "scheme"),
  extraction("URL_EXTRACT_QUERY", "What stands between ? and #.", "query"),
];

function partOf(url: string, part: keyof Parts): string | null {
  const text = partsOf(url)[part];
  return text === undefined ? null : decoded(text);
}

function partsOf(url: string): Parts {
  const parts =
    /^(?:([a-z][a-z\d+.-]*):)?(?:\/\/([^/?#]*))?([^?#]*)(?:\?([^#]*))?(?:#(.*))?$/is.exec(url);
  if (parts === null || /[\s\p{Cc}"<>\\^`{|}]|%(?![\da-f]{2})/iu.test(url))
    fail("invalid_value", `URL input has invalid syntax: ${quoted(url)}`);
  const [, scheme, authority, path, query, fragment] = parts;
  // As mailto:a@b, which has no parts.
  if (scheme !== undefined && authority === undefined && !path.startsWith("/"))
    return { scheme, fragment };
  const server = authority?.slice(authority.lastIndexOf("@") + 1) ?? "";
  const [, host, port] = /^([\w.-]+|\[[\da-f:.]+\])(?::(\d{0,9}))?$/i.exec(server) ?? [];
  return { scheme, host, port, path, query, fragment };
}

function decoded(text: string): string {
  if (/%(?![\da-f]{2})/i.test(text)) fail("invalid_value", `Incomplete escape in ${quoted(text)}`);
  return text.replaceAll(/(?:%[\da-f]{2})+/gi, (run) =>
    Buffer.from(run.replaceAll("%", ""), "hex").toString(),
  );
}
