// The source that captures the changes of a MongoDB replica set or cluster, as Debezium's MongoDbConnector does.

import { defineSource } from "../../plugin.ts";
import { settingErrors } from "../capture/settings.ts";
import { mongodbSettings } from "./settings.ts";

export const mongodb = defineSource({
  name: "mongodb",
  aliases: ["io.debezium.connector.mongodb.MongoDbConnector"],
  doc: "The documents of MongoDB collections and all their changes, as Debezium's events.",
  config: mongodbSettings,
  validate(config, raw) {
    const lacksTarget = config["capture.scope"] === "database" && config["capture.target"] === null;
    const target = lacksTarget
      ? { "capture.target": ["capture.target is required with capture.scope=database"] }
      : undefined;
    return { ...settingErrors(raw), ...target };
  },
  async *read(context) {
    const { capture } = await import("../capture/capture.ts");
    const { MongodbDatabase } = await import("./database.ts");
    yield* capture(context, new MongodbDatabase(context));
  },
});
