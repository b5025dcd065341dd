// A real S3 server with one bucket: SeaweedFS from conda-forge, which checks signatures and conditional writes.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { AwsClient } from "aws4fetch";
import { sparePort } from "../../../src/testing/spare-port.ts";
import { fromConda, type Found } from "./packages.ts";
import { newPlace, ServerProcess, type ServerOptions } from "./server-process.ts";

const key = { accessKeyId: "rivulet", secretAccessKey: "rivulet-secret" };
const client = new AwsClient({ ...key, service: "s3", region: "us-east-1", retries: 0 });

export const seaweedPrograms = (): Promise<Found> => fromConda("seaweedfs");

export class S3Server extends ServerProcess {
  constructor(options: Omit<ServerOptions, "probe">) {
    super({ ...options, probe: () => this.#probe() });
  }

  /** What the S3 sink needs to write to the bucket. */
  get settings(): Readonly<Record<string, string>> {
    return {
      "store.url": `http://${this.host}:${this.port}`,
      "s3.bucket.name": "bucket",
      "aws.access.key.id": key.accessKeyId,
      "aws.secret.access.key": key.secretAccessKey,
    };
  }

  /** By their keys behind the prefix, in order; read by Bun's own client. */
  async files(prefix: string): Promise<Map<string, Uint8Array>> {
    const bucket = new Bun.S3Client({
      ...key,
      bucket: "bucket",
      endpoint: this.settings["store.url"],
    });
    const keys: string[] = [];
    for (let isMore = true; isMore;) {
      const page = await bucket.list({ prefix, startAfter: keys.at(-1) });
      keys.push(...(page.contents ?? []).map((one) => one.key));
      isMore = page.isTruncated === true;
    }
    const files = new Map<string, Uint8Array>();
    for (const name of keys.sort())
      files.set(name.slice(prefix.length), await bucket.file(name).bytes());
    return files;
  }

  /** The key "" makes the bucket. */
  async put(name: string, body: Uint8Array<ArrayBuffer> | null): Promise<Response> {
    return await client.fetch(`${this.settings["store.url"]}/bucket/${name}`, {
      method: "PUT",
      body,
    });
  }

  async #probe(): Promise<void> {
    await this.put("", null);
    if (!(await this.put("probe", new Uint8Array(10_000))).ok)
      throw new Error("It takes no file yet");
  }
}

export async function startSeaweed(programs: string): Promise<S3Server> {
  const place = await newPlace("s3");
  const credentials = [{ accessKey: key.accessKeyId, secretKey: key.secretAccessKey }];
  const identities = [
    { name: "rivulet", credentials, actions: ["Admin", "Read", "Write", "List"] },
  ];
  writeFileSync(join(place.folder, "s3.json"), JSON.stringify({ identities }));
  const command = [
    join(programs, "weed"),
    "server",
    "-dir=.",
    "-ip=127.0.0.1",
    "-ip.bind=127.0.0.1",
    "-master.volumeSizeLimitMB=256",
    "-volume.max=50",
  ];
  command.push(
    "-s3",
    "-s3.config=s3.json",
    `-s3.port=${place.port}`,
    "-s3.port.iceberg=0",
    "-master.telemetry=false",
  );
  for (const part of [
    "master.port",
    "master.port.grpc",
    "volume.port",
    "volume.port.grpc",
    "filer.port",
    "filer.port.grpc",
    "s3.port.grpc",
  ])
    command.push(`-${part}=${await sparePort()}`);
  return await new S3Server({ ...place, command }).start();
}
