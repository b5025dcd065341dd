// Karapace's tests of its REST proxy, as they are in its repository. They need Python 3.12 or later: set PYTHON if python3 is older.
//
// They take a server's root for their URL, so each mount stands behind a proxy of its own, which goes round the nodes as a
// balancer does.

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { checkOut, junitRows, mustRun } from "../sources.ts";
import type { Suite } from "../suite.ts";

const commit = "3bbc1f8d30d7b650f49b75128ba9a46fdab61a67";

/** What its tests import, in the versions that it pins; Apache's avro in place of its fork. */
const packages =
  `accept-types aiohttp aiokafka async_lru avro==1.12.0 cachetools confluent-kafka cryptography
  dependency-injector fastapi filelock httpx jsonschema lz4 networkx opentelemetry-exporter-otlp opentelemetry-sdk orjson
  prometheus-client prometheus-fastapi-instrumentator protobuf psutil pydantic pydantic-settings pyjwt pytest pytest-timeout
  pytest-xdist python-dateutil python-snappy requests tenacity ujson uvicorn watchfiles zstandard`.split(
    /\s+/,
  );

/** Two modules that Karapace's build makes. Only its own server uses them. */
const unbuilt = `import sys
from unittest.mock import MagicMock
sys.modules["karapace.version"] = MagicMock(__version__="6.2.0")
sys.modules["karapace.core.protobuf.protopace.protopace"] = MagicMock()
`;

const failing: Readonly<Record<string, readonly string[]>> = {
  "looks into Karapace's own process": [
    "test_health_endpoint[pyloop]",
    "test_internal[pyloop]",
    "test_offsets_no_payload[pyloop-]",
    "test_offsets_no_payload[pyloop-/]",
  ],
  "wants a setting of Karapace's: a smaller limit, or no check of a schema's subject": [
    "test_request_body_too_large[pyloop]",
    "test_too_large_record[pyloop]",
    "test_publish_with_schema_id_of_another_subject_novalidation[pyloop]",
  ],
  "wants the words of Karapace's message": [
    "test_publish_with_schema_id_of_another_subject[pyloop]",
    "test_subscription[pyloop-]",
    "test_subscription[pyloop-/]",
  ],
  "wants 42205 and Karapace's words for data that does not fit; here it is 42203": [
    "test_publish_with_incompatible_data[pyloop]",
    "test_publish_invalid_data_for_schema[pyloop-Avro schema, incompatible data]",
    "test_publish_invalid_data_for_schema[pyloop-JSONSchema, incompatible data]",
  ],
  "wants 40403 for an unknown topic; Confluent's code is 40401": ["test_topics[pyloop]"],
  "wants Avro's bytes in base64; Confluent writes a character for each byte": [
    "test_consume_debezium_bytes_schema_does_not_500[pyloop]",
  ],
};
const known = Object.fromEntries(
  Object.entries(failing).flatMap(([why, tests]) => tests.map((test) => [test, why])),
);

export const suite: Suite = {
  title: "Karapace 6.2.0, tests/integration/kafka_rest_apis",
  flags: ["--config", "auto.create.topics.enable=false"],
  known,
  async run({ url, urls, folder, only }) {
    const source = checkOut(folder, "Aiven-Open/karapace", commit);
    const python = install(folder, source);
    writeFileSync(join(folder, "unbuilt.py"), unbuilt);
    using proxy = await balancer(urls, "/compat/rest-proxy");
    using schemas = await balancer(urls, "/compat/registry");
    const cluster = await fetch(`${url}/v1/cluster`);
    const { nodes } = (await cluster.json()) as { nodes: { kafka: string }[] };
    const report = join(folder, `report-${process.pid}.xml`);
    const log = join(folder, "last-run.log");
    writeFileSync(log, "");
    const args = [
      ["-m", "pytest", "tests/integration/kafka_rest_apis", "-p", "unbuilt", "-n", "3"],
      ["--rest-url", proxy.url, "--registry-url", schemas.url],
      ["--kafka-bootstrap-servers", nodes[0].kafka, `--junitxml=${report}`],
      only === undefined ? [] : ["-k", only],
    ];
    await Bun.spawn([python, ...args.flat()], {
      cwd: source,
      env: {
        ...process.env,
        PYTHONPATH: [folder, join(source, "src"), source].join(":"),
        KARAPACE_DOTENV: "/dev/null",
      },
      stdout: Bun.file(log),
      stderr: "ignore",
    }).exited;
    return junitRows(report);
  },
};

/** Returns the interpreter. */
function install(folder: string, source: string): string {
  const [python, pins] = [join(folder, "venv/bin/python"), join(folder, "constraints.txt")];
  const done = join(folder, "venv/installed");
  if (existsSync(done)) return python;
  const wanted = readFileSync(join(source, "requirements/requirements-dev.txt"), "utf8");
  const pinned = wanted.match(/^[a-z]\S*==\S+/gm)!;
  writeFileSync(pins, pinned.join("\n").replaceAll(/\[.*\]/g, ""));
  mustRun([process.env["PYTHON"] ?? "python3", "-m", "venv", "--clear", join(folder, "venv")]);
  mustRun([python, "-m", "pip", "install", "--no-compile", "-c", pins, ...packages]);
  writeFileSync(done, "");
  return python;
}

async function balancer(urls: readonly string[], mount: string) {
  let turn = 0;
  const server = createServer((asked, answer) => {
    // The suite's fixture waits for the election among Karapace's own registries.
    if (asked.url === "/master_available") {
      answer.end('{"master_available":true}');
      return;
    }
    const { method, headers } = asked;
    const to = `${urls[turn++ % urls.length]}${mount}${asked.url}`;
    const passed = request(to, { method, headers }, (told) => {
      told.pipe(answer.writeHead(told.statusCode!, told.headers));
    });
    asked.pipe(passed.on("error", () => answer.destroy()));
  });
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}
