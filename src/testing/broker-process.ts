// The child process that holds the broker of a test that does not run under Bun. outside-bun.ts draws what they say to each other.

import process from "node:process";
import { createInterface } from "node:readline";
import { startBroker, type TestBrokerOptions } from "./index.ts";

export interface BrokerAddresses {
  readonly url: string;
  readonly kafka: string;
}

/** One line of JSON after each start. */
export type BrokerReport = BrokerAddresses | { readonly message: string; readonly code?: string };

const report = (told: BrokerReport): void => console.log(JSON.stringify(told));

// The end of the input is the only way out, so that the folder is always removed.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => undefined);

try {
  await using broker = await startBroker(JSON.parse(process.argv[2]) as TestBrokerOptions);
  const addresses = { url: broker.url, kafka: broker.kafka };
  report(addresses);
  for await (const _ of createInterface(process.stdin)) {
    await broker.restart();
    report(addresses);
  }
} catch (thrown) {
  const { message, code } = thrown as Error & { readonly code?: string };
  report({ message, code });
}
process.exit(0);
