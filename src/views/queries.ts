// `where`, `order` and `limit` of a view: they mean what they mean in a pull query (src/sql/pull.ts).
// Every method, and every tail that it makes, throws Fault `invalid_request` for what SQL refuses.

import { Fault } from "../errors.ts";
import { SqlError } from "../sql/errors.ts";
import { rowFilter, type Pulls } from "../sql/pull.ts";
import type { World } from "../world.ts";
import { usualRowsMax, type ReadRows } from "./table.ts";
import { ResultTail, RowTail, type Filter, type Tail } from "./tail.ts";
import type { HeldView } from "./views.ts";

type Asked = Parameters<Pulls["rows"]>[1];

/** With `order` or `limit` a tail sends whole results, else single rows. */
export interface TailChoice extends Pick<Asked, "where" | "order" | "principal"> {
  readonly limit?: number | undefined;
  readonly cursor?: string | undefined;
}

/** Their `asOf` may be later than the view's, for whole epochs come in while a query waits for its process. */
export function rowsOf(pulls: Pulls, view: HeldView, asked: Asked): Promise<ReadRows> {
  return pulls.rows(view, { ...asked, copy: view.follower.copy.incarnation }).catch(refused);
}

/** Checks the choice against the view's columns so far. */
export async function tailOf(
  { pulls, world }: { readonly pulls: Pulls; readonly world: World },
  view: HeldView,
  choice: TailChoice,
): Promise<Tail> {
  const { where, order, limit, cursor, principal } = choice;
  if (order !== undefined || limit !== undefined) {
    await rowsOf(pulls, view, { where, order, principal, limit: 0 });
    return new ResultTail((now) =>
      rowsOf(pulls, now, { where, order, principal, limit: limit ?? usualRowsMax }),
    );
  }
  const filter = where === undefined ? null : filterOf(where);
  // An app's view has no columns before its first row.
  if (view.columns.length > 0) filter?.(view);
  return new RowTail({ filter, cursor, world });
}

function filterOf(where: string): Filter {
  let made: { readonly shape: string; readonly passes: ReturnType<Filter> } | undefined;
  return (view) => {
    const shape = `${view.table} ${view.columns.length}`;
    if (made?.shape !== shape) made = { shape, passes: orRefused(() => rowFilter(view, where)) };
    const { passes } = made;
    return (cells) => orRefused(() => passes(cells));
  };
}

function orRefused<T>(work: () => T): T {
  try {
    return work();
  } catch (thrown) {
    return refused(thrown);
  }
}

function refused(thrown: unknown): never {
  if (!(thrown instanceof SqlError)) throw thrown;
  throw new Fault("invalid_request", thrown.message, { members: { sqlCode: thrown.code } });
}
