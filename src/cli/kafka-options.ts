// Where a node speaks Kafka's protocol, and what a person hears when it cannot.

import { assert } from "../assert.ts";
import { parseAddress } from "../address.ts";
import type { KafkaOptions } from "../node/kafka-options.ts";
import { Fault } from "../errors.ts";
import type { Invocation } from "./commands.ts";
import { Failure, reasonOf, WrongUsage } from "./failure.ts";

/** null: nowhere. Throws WrongUsage. */
export function kafkaOptions({ options, origins }: Invocation): KafkaOptions | null {
  const { kafka, kafkaAdvertise, kafkaGateway } = options;
  if (kafka === "off") return null;
  const listen = parseAddress(kafka);
  assert(listen !== null, () => `--kafka was read as an address, got "${kafka}"`);
  if (kafkaAdvertise !== null && kafkaGateway !== null)
    throw new WrongUsage(
      "--kafka-advertise names this node alone and --kafka-gateway all of them: clients can be told one of both",
    );
  const advertise = kafkaAdvertise === null ? null : parseAddress(kafkaAdvertise);
  const gateway = kafkaGateway === null ? null : parseAddress(kafkaGateway);
  return { listen, advertise, gateway, isMovable: !origins.has("kafka") };
}

/** The Kafka port is told from the HTTP port by the fault around its error. */
export async function kafkaPortTaken(
  kafka: KafkaOptions | null,
  fault: unknown,
): Promise<Failure | null> {
  if (kafka === null || !(fault instanceof Fault) || fault.members["port"] !== "kafka") return null;
  // A node may remember another port than the usual one.
  const { host, port } = fault.members["listen"] as KafkaOptions["listen"];
  const { cause } = fault;
  const code = cause instanceof Error && "code" in cause ? String(cause.code) : null;
  if (code !== "EADDRINUSE") {
    // Bun gives no code when the descriptors are used up.
    const reason = code ?? `${reasonOf(cause)}. The process may lack file descriptors: ulimit -n`;
    return new Failure(`Cannot listen for Kafka's clients on ${host}:${port}: ${reason}`);
  }
  const { portOwner } = await import("../node/port-owner.ts");
  const { freePortAbove } = await import("../node/free-port.ts");
  const owner = await portOwner(host, port);
  const why =
    fault.members["isKnown"] === true
      ? ", which speaks Kafka too: this node's clients know it by that port, and would write into the other's log. Start this one first, or give it a port of its own and tell them"
      : "";
  return new Failure(
    `Port ${port} of ${host} is taken by ${owner}${why}.\n` +
      `Another port for Kafka's clients: the same command with --kafka ${host}:${await freePortAbove(host, port)}`,
    { cause: fault },
  );
}
