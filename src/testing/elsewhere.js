// `rivulet/test` for runtimes that cannot run the node from node_modules: the reason, instead of a syntax error.

export { drive } from "rivulet/streams";

export function startBroker() {
  throw new Error(
    "rivulet/test starts a real node in the test's own process, which needs Bun: run `bun test`",
  );
}

export { startBroker as startCluster };
