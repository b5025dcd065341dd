// The Worker that makes, merges and deletes segments (segment-keeper.ts), a step at a time, so that a merge can stop for a
// flat file that waits.

import { join } from "node:path";
import { openCatalogue } from "./catalogue.ts";
import { segmentsName } from "./disk.ts";
import { makeFolders } from "./file-sync.ts";
import { openFlatFile } from "./flat-file.ts";
import { setAsideGivenUp } from "./given-up-segments.ts";
import { markSealed } from "./seal-mark.ts";
import { LibsqlFiles } from "./segment-folder.ts";
import { SegmentKeeper } from "./segment-keeper.ts";
import { serveVerbs } from "./worker-port.ts";

serveVerbs(({ dir, mayMakeFolder }: { dir: string; mayMakeFolder: boolean }) => {
  const folder = join(dir, segmentsName);
  if (mayMakeFolder) makeFolders(folder);
  const catalogue = openCatalogue(join(dir, "catalogue.db"));
  return new SegmentKeeper({
    files: new LibsqlFiles(folder),
    catalogue,
    setAside: () => setAsideGivenUp(folder, catalogue),
    openFlat: (name) => openFlatFile(join(dir, name)),
    onSeal: (name) => markSealed(folder, name),
  });
});
