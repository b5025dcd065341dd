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
  async *read(context) {
    const { capture } = await import("../capture/capture.ts");
    const { PostgresDatabase } = await import("./database.ts");
    yield* capture(context, new PostgresDatabase(context));
  },
});
