// The answers of senders that take a receipt for a failure. Knative and Firehose would deliver the event again and again.
//
// Sources: Knative Eventing's data plane contract; Amazon Data Firehose, "HTTP endpoint delivery request and response
// specifications"; Twilio's error 12300.

import { mediaTypes } from "../contract/names.ts";
import type { HeaderTable, HttpAnswer } from "../http/message.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";

interface Acknowledgement {
  readonly sender: string;
  readonly type: string;
  isFor(headers: HeaderTable): boolean;
  textOf(headers: HeaderTable, now: number): string;
}

const firehoseId = "x-amz-firehose-request-id";

const acknowledgements: readonly Acknowledgement[] = [
  {
    sender: "Knative",
    type: mediaTypes.text,
    isFor: (headers) => headers["prefer"] === "reply",
    textOf: () => "",
  },
  {
    sender: "Firehose",
    type: mediaTypes.json,
    isFor: (headers) => firehoseId in headers,
    textOf: (headers, timestamp) => JSON.stringify({ requestId: headers[firehoseId], timestamp }),
  },
  {
    sender: "Twilio",
    type: "text/xml",
    isFor: (headers) => "x-twilio-signature" in headers,
    textOf: () => "<Response/>",
  },
];

/** `written`: the answer of a write that is over. Only a 200 is replaced. */
export function acknowledge(
  { context, services }: Pick<RouteContext, "context" | "services">,
  written: HttpAnswer,
): HttpAnswer {
  const wanted = acknowledgements.find((one) => one.isFor(context.headers));
  if (wanted === undefined || written.status !== 200) return written;
  const text = wanted.textOf(context.headers, services.world.now());
  return respond(context, { status: 200, type: wanted.type }, text);
}
