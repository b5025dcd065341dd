import { expect, test } from "bun:test";
import process from "node:process";
import { createTracer } from "../../src/monitoring/tracer.ts";

test("a collector that refuses spans is told of", async () => {
  using collector = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => new Response("", { status: 404 }),
  });
  const told: (string | null)[] = [];
  process.env["OTEL_EXPORTER_OTLP_ENDPOINT"] = collector.url.origin;
  const tracer = createTracer((fault) => told.push(fault));
  delete process.env["OTEL_EXPORTER_OTLP_ENDPOINT"];
  const parent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
  tracer.begin("GET /", { parent, kind: "server" }).end({});
  await tracer.close();
  expect(told).toEqual(["404 Not Found"]);
});
