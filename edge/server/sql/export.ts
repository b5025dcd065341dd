// Answers GET /v1/sql/export.

import { addressText } from "../../../src/address.ts";
import { sourceNamed } from "../../../src/sql/catalogue.ts";
import type { ExportQuestion } from "../../../src/sql/server/exports.ts";
import { showsSource } from "../../../src/sql/server/rights.ts";
import { StoredCatalogue } from "../../../src/sql/server/stored-catalogue.ts";
import type { HttpAnswer } from "../../http/message.ts";
import { kafkaAddressOf } from "../kafka-address.ts";
import { registryPath } from "../registry/path.ts";
import { reachedAt } from "../request-context.ts";
import { respond } from "../response-headers.ts";
import type { RouteContext } from "../route-context.ts";
import { refusalOfSql, ScriptCall } from "./script-call.ts";

export async function answerExport(call: RouteContext): Promise<HttpAnswer> {
  const { to = "flink", source: name } = call.query as {
    to?: "flink" | "risingwave";
    source?: string;
  };
  try {
    const scriptCall = new ScriptCall(call);
    const { broker, jobs, rights, owner, signal } = await scriptCall.parts();
    const { catalogue } = await StoredCatalogue.read(jobs);
    const shown = new Map(
      [...catalogue.sources].filter(([, source]) => showsSource(rights, source)),
    );
    const sources =
      name === undefined
        ? [...shown.values()].filter(({ topic }) => topic !== undefined)
        : [shown.get(name) ?? sourceNamed(shown, name.toUpperCase())];
    const kafka = broker.cluster
      .nodes()
      .flatMap((node) => kafkaAddressOf(call, node) ?? [])
      .map(addressText)
      .join();
    const registry = reachedAt(call.context) + registryPath;
    const question: ExportQuestion = { sources, to, kafka, registry };
    const texts = await Array.fromAsync(
      scriptCall.whileAllowed(jobs.transient<string>({ ...owner, kind: "sql" }, question, signal)),
    );
    return respond(
      call.context,
      { status: 200, type: "text/plain; charset=utf-8" },
      texts.map((text) => `${text.trimEnd()}\n`).join("\n"),
    );
  } catch (thrown) {
    return call.refuse(refusalOfSql(thrown));
  }
}
