// The spans of a request whose caller has sampled it, and the trace that a record carries on.
//
//   the caller's span  ->  POST /v1/topics/{topic}/records  ->  append orders   (until committed, wherever it is led)
//
// Names are OpenTelemetry's for HTTP and for messaging; the latter still change, so they stand only here. Cost without a
// collector: a look at one field. Left to others: the SDK (src/monitoring/tracer.ts).

import type { ProduceRequest, RecordVerbs } from "../../src/broker/broker.ts";
import type { Span } from "../../src/monitoring/tracer.ts";
import type { RecordHeader } from "../../src/records/batch-builder.ts";
import { headerNames } from "../contract/names.ts";
import type { ParseLine } from "./ndjson-records.ts";
import type { RecordInput } from "./record-json.ts";
import { traceparentOf, type RequestContext } from "./request-context.ts";
import type { RouteContext } from "./route-context.ts";
import type { Field } from "./route.ts";
import type { Services } from "./services.ts";

type Call = Pick<RouteContext, "services" | "context">;
type Outcomes = Awaited<ReturnType<RecordVerbs["produce"]>>;

export const traceField = {
  schema: {
    type: "string",
    enum: ["header"],
    description:
      "Each record that has no header traceparent gets this request's, so that its reader can go on with the trace",
  },
} as const satisfies Field;

/** `route`: its path with the parameters' names. */
export function beginSpan({ options }: Services, context: RequestContext, route: string): void {
  if (options.tracer === undefined) return;
  const parent = traceparentOf(context);
  if (parent === null || !isSampled(parent)) return;
  const { method } = context.request;
  const span = options.tracer.begin(`${method} ${route}`, { parent, kind: "server" });
  const known = { "http.request.method": method, "http.route": route };
  context.span = { ...span, end: (more, error) => span.end({ ...known, ...more }, error) };
}

/** At the head of the answer: a stream goes on behind it. */
export function endSpan({ broker }: Services, context: RequestContext, status: number): void {
  context.span?.end(
    {
      "http.response.status_code": status,
      "rivulet.node": broker.status().nodeId,
      "rivulet.request_id": context.requestId,
    },
    status >= 500 ? String(status) : undefined,
  );
}

/** As broker.records.produce(), of appends to one topic. */
export function produce({ services, context }: Call, request: ProduceRequest): Promise<Outcomes> {
  const { broker, options } = services;
  if (context.span === null || request.appends.length === 0) return broker.records.produce(request);
  const parent = context.span.traceparent;
  const name = `append ${request.appends[0].topic}`;
  const span = options.tracer!.begin(name, { parent, kind: "internal" });
  return broker.records.produce(request).then((outcomes) => {
    endAppend(services, span, { request, outcomes });
    return outcomes;
  });
}

function endAppend(
  { broker }: Services,
  span: Span,
  { request, outcomes }: { readonly request: ProduceRequest; readonly outcomes: Outcomes },
): void {
  const [{ topic, partition }] = request.appends;
  const written = outcomes.filter((outcome) => outcome.ok);
  const ofOnePartition = {
    "messaging.destination.partition.id": String(partition),
    "rivulet.offset": written[0]?.baseOffset,
    "rivulet.leader": broker.cluster.leaderIdOf(topic, partition) ?? undefined,
  };
  const attributes = {
    "messaging.system": "rivulet",
    "messaging.operation.name": "append",
    "messaging.destination.name": topic,
    "messaging.batch.message_count": written.reduce((sum, one) => sum + one.recordCount, 0),
    "rivulet.acks": request.acks,
    ...(outcomes.length === 1 ? ofOnePartition : {}),
  };
  span.end(attributes, outcomes.find((outcome) => !outcome.ok)?.code);
}

/** Rivulet-Trace: header. Records are the caller's bytes, so nothing is added unless he asks. */
export function carryTrace({ context }: Call, records: readonly RecordInput[]): void {
  const header = traceHeaderOf(context);
  if (header !== null) for (const record of records) addTo(record, header);
}

/** Likewise, of lines. */
export function carryingTrace({ context }: Call, parse: ParseLine): ParseLine {
  const header = traceHeaderOf(context);
  if (header === null) return parse;
  return (line, recordBytesMax) => {
    const parsed = parse(line, recordBytesMax);
    if (parsed.ok) addTo(parsed.record, header);
    return parsed;
  };
}

function traceHeaderOf(context: RequestContext): RecordHeader | null {
  if (context.headers[headerNames.trace] === undefined) return null;
  const traceparent = context.span?.traceparent ?? traceparentOf(context);
  return traceparent === null ? null : ["traceparent", new TextEncoder().encode(traceparent)];
}

function addTo(record: RecordInput, header: RecordHeader): void {
  if (!record.headers.some(([name]) => name === header[0]))
    record.headers = [...record.headers, header];
}

const isSampled = (traceparent: string): boolean =>
  (Number.parseInt(traceparent.slice(53, 55), 16) & 1) === 1;
