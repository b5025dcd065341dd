// The source that captures the changes of a PostgreSQL database, as Debezium's PostgresConnector does.

import { defineSource } from "../../plugin.ts";
import { settingErrors } from "../capture/settings.ts";
import { postgresSettings } from "./settings.ts";

export const postgres = defineSource({
  name: "postgres",
  aliases: ["io.debezium.connector.postgresql.PostgresConnector"],
  doc: "The rows of PostgreSQL tables and all their changes, as Debezium's events.",
  config: postgresSettings,
  validate: (_, raw) => settingErrors(raw),
  leaves(config) {
    if (config["snapshot.mode"] === "initial_only") return null;
    const { "slot.name": slot, "database.dbname": database } = config;
    return `PostgreSQL keeps its log for the replication slot ${slot}, until its disk is full. The slot may be another connector's, if that has the same slot.name. If none is to go on from there, run in the database ${database}: SELECT pg_drop_replication_slot('${slot}')`;
  },
  async *read(context) {
    const { capture } = await import("../capture/capture.ts");
    const { PostgresDatabase } = await import("./database.ts");
    yield* capture(context, new PostgresDatabase(context));
  },
});
