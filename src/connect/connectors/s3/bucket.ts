// Files in a bucket that are written once: a file that is there is never replaced, and says how far it reaches.

import { createHash } from "node:crypto";
import { AwsV4Signer } from "aws4fetch";
import type { OutboundAnswer } from "../../../outbound.ts";
import { RetriableError } from "../../plugin.ts";
import { isOk, Remote } from "../../remote.ts";
import type { S3Context } from "./settings.ts";

export interface NewFile {
  readonly key: string;
  readonly bytes: Uint8Array;
  readonly type: string;
  readonly topicId: string;
  readonly lastOffset: number;
}

const cures: Readonly<Record<number, string>> = {
  301: "See to s3.region",
  400: "See to s3.region and the key",
  403: "See to aws.access.key.id and aws.secret.access.key; the key needs s3:PutObject and s3:GetObject",
  404: "Create the bucket, or see to s3.bucket.name",
  501: "The store must know conditional writes (If-None-Match)",
};

export class Bucket {
  readonly #context: S3Context;
  readonly #remote: Remote;
  /** One a day. */
  readonly #signingKeys = new Map<string, ArrayBuffer>();

  constructor(context: S3Context) {
    this.#context = context;
    this.#remote = new Remote(context, "s3.request.timeout.ms");
  }

  /** The last offset in the file of this key: the one given, or that of the file that was there before. */
  async store({ key, bytes, type, topicId, lastOffset }: NewFile): Promise<number> {
    const { config } = this.#context;
    const headers = {
      "if-none-match": "*",
      "content-type": type,
      "content-md5": createHash("md5").update(bytes).digest("base64"),
      "x-amz-meta-topic-id": topicId,
      "x-amz-meta-last-offset": String(lastOffset),
      "x-amz-server-side-encryption": config["s3.ssea.name"],
      "x-amz-server-side-encryption-aws-kms-key-id": config["s3.sse.kms.key.id"],
      "x-amz-acl": config["s3.acl.canned"],
    };
    const given = Object.entries(headers).filter(
      (pair): pair is [string, string] => pair[1] !== null,
    );
    const put = await this.#send(key, {
      method: "PUT",
      headers: Object.fromEntries(given),
      body: bytes,
    });
    if (isOk(put)) return lastOffset;
    if (put.status === 409 || codeOf(put) === "RequestTimeout")
      throw new RetriableError(
        `Cannot store ${key} now: the store answers ${put.status} ${codeOf(put)}`,
      );
    if (put.status !== 412) throw refusal(`store ${key}`, put);
    const head = await this.#send(key, { method: "HEAD" });
    if (!isOk(head)) throw refusal(`look at ${key}`, head);
    const last = Number(head.headers["x-amz-meta-last-offset"]);
    if (head.headers["x-amz-meta-topic-id"] === topicId && Number.isSafeInteger(last)) return last;
    throw new Error(
      `Cannot store ${key}: a file of that name is there, from an earlier topic of the same name, from before a restore, or from another program. Set another topics.dir, or move the old files away`,
    );
  }

  close(): void {
    this.#remote.close();
  }

  async #send(
    key: string,
    request: { method: string; headers?: Record<string, string>; body?: Uint8Array },
  ): Promise<OutboundAnswer> {
    const { config, world } = this.#context;
    const region = config["s3.region"];
    const store = config["store.url"]?.replace(/\/$/, "") ?? `https://s3.${region}.amazonaws.com`;
    const { url, headers } = await new AwsV4Signer({
      method: request.method,
      headers: request.headers,
      url: `${store}/${config["s3.bucket.name"]}/${key.split("/").map(escaped).join("/")}`,
      accessKeyId: config["aws.access.key.id"],
      secretAccessKey: config["aws.secret.access.key"],
      sessionToken: config["aws.session.token"] ?? undefined,
      datetime: new Date(world.now()).toISOString().replaceAll(/[:-]|\.\d+/g, ""),
      service: "s3",
      region,
      cache: this.#signingKeys,
    }).sign();
    return await this.#remote.send(url, { ...request, headers: Object.fromEntries(headers) });
  }
}

/** As the signature escapes it. */
const escaped = (step: string): string =>
  encodeURIComponent(step).replaceAll(
    /[!'()*]/g,
    (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`,
  );

/** The rest of a refusal repeats the request, with its token. */
const codeOf = ({ text }: OutboundAnswer): string => /<Code>(\w{1,100})</.exec(text)?.[1] ?? "";

const refusal = (action: string, answer: OutboundAnswer): Error =>
  new Error(
    `Cannot ${action}: the store answers ${answer.status} ${codeOf(answer)}. ${cures[answer.status] ?? "See to store.url"}`,
  );
