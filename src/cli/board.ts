// rivulet board: the Grafana board, as a file.

import { grafanaBoard } from "../monitoring/board.ts";
import type { Invocation } from "./commands.ts";

export async function board({ terminal }: Invocation): Promise<number> {
  await terminal.out(`${JSON.stringify(grafanaBoard(), null, 2)}\n`);
  return 0;
}
