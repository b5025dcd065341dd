// POST /ksql: statements that are no queries, and an entity for each. POST /ksql/terminate: an end to them all.

import { Fault } from "../../../src/errors.ts";
import { fail } from "../../../src/sql/errors.ts";
import type { Script } from "../../../src/sql/server/script.ts";
import type { HttpAnswer } from "../../http/message.ts";
import type { RouteContext } from "../route-context.ts";
import { refusalOfSql, ScriptCall } from "../sql/script-call.ts";
import { entityOf } from "./entities.ts";
import { answerError, answerJson, bodyOf, errorOf, requestOf } from "./exchange.ts";

/** Its entities are held until the last statement is done, and each may list the whole catalogue. */
const answerCharsMax = 16 * 1024 * 1024;

export async function statements(call: RouteContext): Promise<HttpAnswer> {
  const request = await requestOf(call);
  const entities: object[] = [];
  let script: Script | undefined;
  const failure = (statementText: string) => ({
    "@type": "statement_error",
    statementText,
    entities,
  });
  try {
    const scriptCall = new ScriptCall(call);
    script = await scriptCall.script(request);
    const query = script.statements.find(
      ({ statement }) => statement.kind === "select" || statement.kind === "print",
    );
    if (query !== undefined) {
      const message = "SELECT and PRINT go to the '/query' or '/query-stream' endpoint";
      return answerError(call.context, { error_code: 40002, message, ...failure(query.text) });
    }
    let chars = 0;
    for await (const event of scriptCall.whileAllowed(script.run())) {
      const entity = event.type === "done" ? entityOf(event) : null;
      if (entity === null) continue;
      const { length } = JSON.stringify(entity);
      // As objects they take more than as text.
      call.keep(2 * length);
      if ((chars += length) > answerCharsMax)
        fail("limit_exceeded", `An answer may have ${answerCharsMax} characters: ask for less`);
      entities.push(entity);
    }
    return answerJson(call.context, 200, entities);
  } catch (thrown) {
    return answerError(call.context, {
      ...errorOf(refusalOfSql(thrown)),
      ...failure(script?.current ?? request.sql),
    });
  }
}

/** The nodes go on, for they are the log too. */
export async function terminate(call: RouteContext): Promise<unknown> {
  const { deleteTopicList = [] } = await bodyOf(call);
  if (JSON.stringify(deleteTopicList) !== "[]")
    throw new Fault(
      "invalid_request",
      "deleteTopicList is not supported: use DROP .. DELETE TOPIC",
    );
  const scriptCall = new ScriptCall(call);
  const script = await scriptCall.script({ sql: "TERMINATE ALL;" });
  const events = await Array.fromAsync(scriptCall.whileAllowed(script.run()));
  return events.flatMap((event) => (event.type === "done" ? [entityOf(event)] : []));
}
