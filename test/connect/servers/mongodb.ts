// A real MongoDB: a replica set of one, since change streams need the oplog. It asks for no login.

import { join } from "node:path";
import { MongoClient } from "mongodb";
import { fromConda, type Found } from "./packages.ts";
import { newPlace, ServerProcess, type Place } from "./server-process.ts";

export const mongodbPrograms = (): Promise<Found> => fromConda("mongodb=8.0");

export class MongodbServer extends ServerProcess {
  constructor(programs: string, place: Place, options: readonly string[]) {
    const command = [
      join(programs, "mongod"),
      "--dbpath",
      ".",
      "--replSet",
      "rs0",
      "--nounixsocket",
    ];
    command.push("--port", String(place.port), "--wiredTigerCacheSizeGB", "0.25", ...options);
    super({ ...place, command, probe: () => this.#lead() });
  }

  url(): string {
    return `mongodb://${this.host}:${this.port}/?replicaSet=rs0`;
  }

  /** A client, which the caller closes. */
  connect(): Promise<MongoClient> {
    return MongoClient.connect(this.url());
  }

  /** Founds the replica set if there is none; rejects until this server is its primary. */
  async #lead(): Promise<void> {
    const host = `${this.host}:${this.port}`;
    const options = { directConnection: true, serverSelectionTimeoutMS: 1_000 };
    await using client = await MongoClient.connect(`mongodb://${host}`, options);
    const admin = client.db("admin");
    const hello = await admin.command({ hello: 1 });
    if (hello.setName === undefined)
      await admin.command({ replSetInitiate: { _id: "rs0", members: [{ _id: 0, host }] } });
    if (hello.isWritablePrimary !== true) throw new Error("It is not the primary yet");
  }
}

/** `options`: more of mongod's. */
export async function startMongodb(
  programs: string,
  options: readonly string[] = [],
): Promise<MongodbServer> {
  return await new MongodbServer(programs, await newPlace("mongodb"), options).start();
}
