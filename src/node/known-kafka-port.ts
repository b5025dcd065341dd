// DIR/kafka-port.json: the port at which a node's Kafka clients first found it, where nobody chose one.
//
// Two nodes of one machine that start in another order would otherwise swap their ports, and each one's clients would
// write into the other's log. Promise: the node tries that port first at every start. When somebody has it who speaks
// Kafka, the node does not start: its clients would write there, and nobody would notice. A lost or damaged file costs what
// the first start did not know either.

import { Buffer } from "node:buffer";
import { connect } from "node:net";
import { join } from "node:path";
import { readHint } from "../file-presence.ts";
import { writeHint } from "./data-folder.ts";
import type { KafkaOptions } from "./kafka-options.ts";

const portFile = (dir: string): string => join(dir, "kafka-port.json");

/** The options with the port that the node had, unless somebody asked for another one. */
export function withKnownPort(dir: string, kafka: KafkaOptions): KafkaOptions {
  const port = kafka.isMovable ? readPort(portFile(dir)) : null;
  return port === null ? kafka : { ...kafka, listen: { ...kafka.listen, port }, isKnown: true };
}

/** Whether the node may leave its port to who has it now. */
export async function mayMove({ listen, isMovable, isKnown = false }: KafkaOptions) {
  return isMovable && !(isKnown && (await speaksKafka(listen)));
}

/** ApiVersions, version 0, which every Kafka answers: length, API 18, version, correlation id, no client id. */
const question = Buffer.from("0000000a00120000726976750000", "hex");
const answerMs = 2_000;

/** Who is on that port answers as Kafka does. */
function speaksKafka({ host, port }: KafkaOptions["listen"]): Promise<boolean> {
  return new Promise((resolve) => {
    const options = { host, port, timeout: answerMs };
    const socket = connect(options, () => void socket.write(question));
    const end = (speaks: boolean): void => {
      socket.destroy();
      resolve(speaks);
    };
    let answer = Buffer.alloc(0);
    socket.on("data", (bytes: Buffer) => {
      answer = Buffer.concat([answer, bytes]);
      // Behind its length an answer begins with the question's correlation id.
      if (answer.length >= 8) end(answer.subarray(4, 8).equals(question.subarray(8, 12)));
    });
    socket.on("error", () => end(false));
    socket.on("close", () => end(false));
    socket.on("timeout", () => end(false));
  });
}

export function rememberPort(dir: string, { isMovable }: KafkaOptions, port: number): void {
  if (isMovable && readPort(portFile(dir)) === null) writeHint(portFile(dir), port);
}

export function readPort(file: string): number | null {
  const port = Number(readHint(file) ?? 0);
  return Number.isInteger(port) && port > 0 && port < 65_536 ? port : null;
}
