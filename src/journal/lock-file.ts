// Where a data folder's lock lies. Apart from folder-lock.ts, which loads libSQL: a start needs the path before that.

import { join } from "node:path";

export const lockFile = (dir: string): string => join(dir, "lock.db");
