// Spans for an OpenTelemetry collector, by OpenTelemetry's own SDK. Loaded only where a collector is named.
//
// Promise: there is no sampling here: a span is made only below one that a caller has sampled. A collector that is slow or
// gone costs spans, never a request. The exporter reads the standard OTEL_EXPORTER_OTLP_* variables by itself.
// Left to others: what is a span, and its names (edge/server/traces.ts).

import { ROOT_CONTEXT, SpanKind, SpanStatusCode, trace, TraceFlags } from "@opentelemetry/api";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-proto";
import { detectResources, envDetector, resourceFromAttributes } from "@opentelemetry/resources";
import { BatchSpanProcessor, TracerProvider, type SpanExporter } from "@opentelemetry/sdk-trace";
import { version } from "../version.ts";

export type Attributes = Readonly<Record<string, string | number | boolean | undefined>>;

export interface Span {
  /** W3C Trace Context of this span. */
  readonly traceparent: string;
  /** `error`: what kind of failure it was; left out: none. */
  end(attributes: Attributes, error?: string): void;
}

export interface Tracer {
  /** `parent`: a well-formed traceparent. */
  begin(name: string, of: { readonly parent: string; readonly kind: keyof typeof kinds }): Span;
  /** Sends what is left. Never rejects. */
  close(): Promise<void>;
}

const kinds = { server: SpanKind.SERVER, internal: SpanKind.INTERNAL } as const;

/** `onChange`: why the collector has begun to lose spans, or null when it takes them again. */
export function createTracer(onChange: (fault: string | null) => void): Tracer {
  const own = resourceFromAttributes({ "service.name": "rivulet", "service.version": version });
  const provider = new TracerProvider({
    resource: own.merge(detectResources({ detectors: [envDetector] })),
    spanProcessors: [
      new BatchSpanProcessor({ exporter: watched(new OTLPTraceExporter(), onChange) }),
    ],
  });
  const tracer = provider.getTracer("rivulet", version);
  return {
    begin(name, { parent, kind }) {
      const [, traceId, spanId] = parent.split("-");
      const above = {
        traceId,
        spanId,
        traceFlags: TraceFlags.SAMPLED,
        isRemote: kind === "server",
      };
      const context = trace.setSpanContext(ROOT_CONTEXT, above);
      const span = tracer.startSpan(name, { kind: kinds[kind] }, context);
      return {
        traceparent: `00-${traceId}-${span.spanContext().spanId}-01`,
        end(attributes, error) {
          span.setAttributes({ ...attributes, "error.type": error });
          if (error !== undefined) span.setStatus({ code: SpanStatusCode.ERROR });
          span.end();
        },
      };
    },
    close: () => provider.shutdown().catch(() => undefined),
  };
}

/** The SDK by itself drops spans without a word. */
function watched(exporter: SpanExporter, onChange: (fault: string | null) => void): SpanExporter {
  let wasFailing = false;
  return {
    export: (spans, done) =>
      exporter.export(spans, (result) => {
        const { error } = result;
        const isFailing = error !== undefined;
        if (isFailing !== wasFailing) onChange(isFailing ? faultOf(error) : null);
        wasFailing = isFailing;
        done(result);
      }),
    shutdown: () => exporter.shutdown(),
  };
}

/** `code`: an HTTP status, or the system's. */
const faultOf = ({ code, message }: Error & { readonly code?: number | string }): string =>
  `${code ?? ""} ${message}`.trim();
