// Views on a node: src/views is loaded, and its file opened, when somebody first asks for one.

import type { Broker } from "../broker/broker.ts";
import { Fault } from "../errors.ts";
import type { Views } from "../views/views.ts";
import type { Parts } from "./node.ts";

export function lazyViews({ world, opened, options }: Parts, broker: Broker) {
  let views: Views | null = null;
  let isClosed = false;
  return {
    open: async (): Promise<Views> => {
      if (views !== null) return views;
      const { Views } = await import("../views/views.ts");
      const plugins = (await import("../plugin-files.ts")).functionFiles(
        options.jobs?.plugins ?? null,
      );
      if (isClosed) throw new Fault("shutting_down", "The node is stopping");
      return (views ??= new Views({ broker, world, folder: opened.dir, plugins }));
    },
    close(): void {
      isClosed = true;
      views?.close();
    },
  };
}
