// A bucket in any S3-compatible store, by four requests: PutObject, GetObject, DeleteObject, ListObjectsV2.
//
// Promise: no answer is read beyond a bound, no redirect is followed, no message holds a credential. Left to others: signatures
// (aws4fetch), timeouts and checksums (buckets.ts).

import { createHash } from "node:crypto";
import { AwsV4Signer } from "aws4fetch";
import { bodyOf } from "../bytes/answer-body.ts";
import { ownText } from "../bytes/unicode.ts";
import { withPlainAnswer } from "../plain-answers.ts";
import type { ByteRange, CreatingStore, KeyPage, ObjectStore } from "./object-store.ts";

export interface S3Place {
  readonly name: string;
  /** Of the bucket, without a slash at the end. */
  readonly url: string;
  /** Before every key: "", or ending in a slash. Needs no escaping in URLs or XML. */
  readonly prefix: string;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

interface S3Request {
  readonly method: string;
  readonly headers?: Record<string, string>;
  readonly body?: Uint8Array<ArrayBuffer>;
  readonly answerBytesMax?: number;
  readonly signal: AbortSignal;
}

/** A page of a thousand keys takes about 400 KB. */
const xmlBytesMax = 4 * 1024 * 1024;
/** In a row. */
const emptyPagesMax = 1_000;

/** The store has answered, with another status than 2xx or with an error page. */
export class StoreRefusal extends Error {
  readonly status: number;
  readonly code: string;

  constructor(status: number, code: string, advice = "") {
    super(`the store answers ${status} ${code.slice(0, 100)}`.trim() + advice);
    this.status = status;
    this.code = code;
  }
}

export class S3Store implements ObjectStore, CreatingStore {
  readonly name: string;
  readonly #place: S3Place;
  /** One a day. */
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  #takesConditions = true;

  constructor(place: S3Place) {
    this.name = place.name;
    this.#place = place;
  }

  async put(key: string, bytes: Uint8Array, signal: AbortSignal): Promise<void> {
    const headers = { "content-type": "application/octet-stream" };
    const body = bytes as Uint8Array<ArrayBuffer>;
    await this.#send(this.#pathOf(key), { method: "PUT", headers, body, signal });
  }

  /** The store checks the bytes by their MD5. One that refuses the condition, as Backblaze's, is treated as if it ignored it. */
  async create(key: string, bytes: Uint8Array, signal: AbortSignal): Promise<boolean> {
    const isConditional = this.#takesConditions;
    const headers = {
      "content-type": "application/octet-stream",
      "content-md5": createHash("md5").update(bytes).digest("base64"),
      ...(isConditional ? { "if-none-match": "*" } : {}),
    };
    const body = bytes as Uint8Array<ArrayBuffer>;
    try {
      await this.#send(this.#pathOf(key), { method: "PUT", headers, body, signal });
      return true;
    } catch (thrown) {
      const status = thrown instanceof StoreRefusal ? thrown.status : null;
      if (status === 412) return false;
      if (status !== 501 || !isConditional) throw thrown;
      this.#takesConditions = false;
      return await this.create(key, bytes, signal);
    }
  }

  get(key: string, { position, bytes }: ByteRange, signal: AbortSignal): Promise<Uint8Array> {
    const headers = { range: `bytes=${position}-${position + bytes - 1}` };
    return this.#send(this.#pathOf(key), { method: "GET", headers, answerBytesMax: bytes, signal });
  }

  async delete(key: string, signal: AbortSignal): Promise<void> {
    await this.#send(this.#pathOf(key), { method: "DELETE", signal });
  }

  async list(prefix: string, cursor: string | null, signal: AbortSignal): Promise<KeyPage> {
    const query = new URLSearchParams({ "list-type": "2", prefix: this.#place.prefix + prefix });
    if (cursor !== null) query.set("start-after", cursor);
    for (let pages = 0; pages < emptyPagesMax; pages += 1) {
      const xml = textOf(await this.#send(`?${query}`, { method: "GET", signal }));
      if (!xml.includes("</ListBucketResult>")) throw new Error("the answer is no list of keys");
      const found = elementsOf(xml, "Key");
      const keys = found.map((key) => key.slice(this.#place.prefix.length));
      if (elementsOf(xml, "IsTruncated")[0] !== "true") return { keys, cursor: null };
      const last = found.at(-1);
      if (last !== undefined && last !== cursor) return { keys, cursor: last };
      // A bucket with versions counts what was deleted, so a page may have no key.
      const token = elementsOf(xml, "NextContinuationToken").at(0);
      if (last !== undefined || token === undefined) break;
      query.set("continuation-token", token.replaceAll("&amp;", "&"));
    }
    throw new Error("the list of keys does not go on");
  }

  #pathOf(key: string): string {
    return `/${this.#place.prefix}${key}`;
  }

  async #send(path: string, request: S3Request): Promise<Uint8Array> {
    const { method, body, signal, answerBytesMax = xmlBytesMax } = request;
    const target = { url: this.#place.url + path, service: "s3", cache: this.#signingKeys };
    const { url, headers } = await new AwsV4Signer({
      ...this.#place,
      ...request,
      ...target,
    }).sign();
    const init = withPlainAnswer({ method, headers, body, signal, redirect: "manual" });
    const response = await fetch(url, init);
    const answer = await bodyOf(response, response.ok ? answerBytesMax : xmlBytesMax);
    // A store that has sent its status early, or a proxy's page, says 200 of a write that has failed.
    if (response.ok && (method === "GET" || !/<(?:error|html)\b/i.test(textOf(answer))))
      return answer;
    const [code = response.ok ? "with an error page" : ""] = elementsOf(textOf(answer), "Code");
    // Google's store answers so where Amazon's says 204.
    if (method === "DELETE" && code === "NoSuchKey") return new Uint8Array(0);
    throw new StoreRefusal(response.status, code, adviceOn(response, code, this.#place));
  }
}

/** Of the refusals that a person mends in the bucket's URL. */
function adviceOn({ headers }: Response, code: string, { region }: S3Place): string {
  const actual = headers.get("x-amz-bucket-region") ?? region;
  if (actual !== region && /^[\w-]{1,40}$/.test(actual))
    return `; add region=${actual} to the bucket's URL`;
  const wantsName = code === "SecondLevelDomainForbidden" || code === "PathStyleDomainForbidden";
  return wantsName ? "; add style=virtual to the bucket's URL" : "";
}

const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** Entities stay as they are: our own keys have none. */
const elementsOf = (xml: string, name: string): string[] =>
  Array.from(xml.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, "g")), ([, text]) =>
    ownText(text),
  );
