// The source that captures the changes of a MySQL or MariaDB server, as Debezium's two connectors do.

import { defineSource } from "../../plugin.ts";
import { settingErrors } from "../capture/settings.ts";
import { mysqlSettings } from "./settings.ts";

export const mysql = defineSource({
  name: "mysql",
  aliases: [
    "io.debezium.connector.mysql.MySqlConnector",
    "io.debezium.connector.mariadb.MariaDbConnector",
    "mariadb",
  ],
  doc: "The rows of MySQL or MariaDB tables and all their changes, as Debezium's events.",
  config: mysqlSettings,
  validate: (_, raw) => settingErrors(raw),
  async *read(context) {
    const { capture } = await import("../capture/capture.ts");
    const { MysqlDatabase } = await import("./database.ts");
    yield* capture(context, new MysqlDatabase(context));
  },
});
