// The S3 sink against SeaweedFS, with its files read by Apache Arrow and by fastavro.

import { afterAll, expect, test } from "bun:test";
import { s3Sink } from "../../../src/connect/connectors/s3/s3.ts";
import { writeSink } from "../../../src/connect/harness.ts";
import { pythonWith } from "../../clients/python.ts";
import { isFound } from "../servers/packages.ts";
import { seaweedPrograms, startSeaweed } from "../servers/s3.ts";
import { failureOf } from "./open-sink.ts";
import { s3Suite } from "./s3-suite.ts";
import { typedRow } from "./typed-row.ts";

const readers = {
  Parquet: {
    python: pythonWith("pyarrow"),
    read: "import pyarrow.parquet as p; [row] = p.read_table(file).to_pylist()",
    codecs: ["snappy", "gzip", "zstd", "none"],
    own: {
      free: "12.345",
      clock: "12:34:56.789012",
      changed: "1969-12-31 23:59:59.999999",
      counts: "[('a', 1)]",
    },
  },
  Avro: {
    python: pythonWith("fastavro[snappy]"),
    read: "import fastavro; [row] = fastavro.reader(file)",
    codecs: ["null", "deflate", "snappy"],
    own: { clock: "45296789012", counts: "{'a': 1}" },
  },
};

const printed = {
  id: "9007199254740993",
  paid: "True",
  small: "-300",
  weight: "0.1",
  name: typedRow.value["name"],
  nothing: "None",
  photo: String.raw`b'\x00\xc8\xff'`,
  total: "-12345678901234567890.10",
  day: "1969-12-29",
  created: "2026-01-01 00:00:00.123000+00:00",
  tags: `['a"b', None]`,
  place: "{'x': 1}",
};

const programs = await seaweedPrograms();
if (isFound("the S3 sink", programs)) {
  const server = await startSeaweed(programs);
  const { settings } = server;
  const one = [{ topic: "t", value: 1 }];
  afterAll(() => server.stop());
  s3Suite(server, 5);

  for (const [format, { python, read, codecs, own }] of Object.entries(readers)) {
    if (!isFound(`another reader of ${format}`, python)) continue;
    test.each(codecs)(
      `${format} with the codec %s is read by others, with every type`,
      async (codec) => {
        const topic = `${format}-${codec}`;
        await writeSink(
          s3Sink,
          { ...settings, "format.class": format, [`${format.toLowerCase()}.codec`]: codec },
          [{ topic, ...typedRow }],
        );
        const [stdin] = (await server.files(`topics/${topic}/`)).values();
        const program = `import io, json, sys; file = io.BytesIO(sys.stdin.buffer.read()); ${read}; print(json.dumps({k: str(v) for k, v in row.items()}))`;
        const { stdout } = Bun.spawnSync([python, "-c", program], { stdin, stderr: "inherit" });
        expect(JSON.parse(stdout.toString())).toMatchObject({ ...printed, ...own });
      },
    );
  }

  test("a wrong key and a store that hangs are told with the cure", async () => {
    const wrong = writeSink(s3Sink, { ...settings, "aws.secret.access.key": "wrong" }, one);
    expect(await failureOf(wrong)).toContain("403 SignatureDoesNotMatch. See to aws.access.key.id");
    server.pause();
    const told = await failureOf(
      writeSink(s3Sink, { ...settings, "s3.request.timeout.ms": "500" }, one),
    );
    server.resume();
    expect(told).toMatch(
      /^RetriableError.*did not answer within 500 ms.*raise s3\.request\.timeout\.ms/,
    );
  });
}
