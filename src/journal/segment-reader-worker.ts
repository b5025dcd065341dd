// A reader of segments: one Worker of a few, that answers questions to sealed data (segment-reading.ts).

import { join } from "node:path";
import { serveVerbs, Transferred } from "./worker-port.ts";
import { readCatalogue } from "./catalogue.ts";
import { segmentsName } from "./disk.ts";
import { ReadAhead } from "./read-ahead.ts";
import { LibsqlFiles } from "./segment-folder.ts";
import { SegmentReading, type BlockPage } from "./segment-reading.ts";
import type { SegmentRead } from "./segments.ts";

serveVerbs((dir: string) => {
  const catalogue = readCatalogue(join(dir, "catalogue.db"));
  const reading = new SegmentReading(new LibsqlFiles(join(dir, segmentsName)), catalogue);
  const pages = new ReadAhead({
    read: reading.read.bind(reading),
    version: () => catalogue.version(),
  });
  return Object.assign(reading, {
    read(read: SegmentRead) {
      const answer = moved(pages.read(read));
      answer.onSent = () => pages.prepare();
      return answer;
    },
  });
});

/** The memory of the blocks is handed over: each has its own. */
function moved(page: BlockPage): Transferred<BlockPage> {
  const views = page.blocks.flatMap(({ entries, batches }) => [entries, batches]);
  const buffers = new Set(views.map((view) => view.buffer as ArrayBuffer));
  return new Transferred(page, [...buffers]);
}
