// A reader of segments: one Worker of a few, that answers questions to sealed data (segment-reading.ts).

import { openSqlite } from "./sqlite.ts";
import { serveVerbs, Transferred } from "./worker-port.ts";
import { Catalogue } from "./catalogue.ts";
import type { SegmentFolders } from "./compactor-worker.ts";
import { ReadAhead } from "./read-ahead.ts";
import { LibsqlFiles } from "./segment-file.ts";
import { SegmentReading, type BlockPage } from "./segment-reading.ts";
import type { LogName, PartPlace, SegmentRead, Wanted } from "./segments.ts";

let files: LibsqlFiles;
let cataloguePath: string;
let opened: SegmentReading | null = null;
let ahead: ReadAhead | null = null;

/** A catalogue that cannot be opened now is tried again with the next question. */
const reading = (): SegmentReading =>
  (opened ??= new SegmentReading(files, new Catalogue(openSqlite(cataloguePath, "ro"))));

const verbs = {
  open({ segments, catalogue }: SegmentFolders): void {
    files = new LibsqlFiles(segments);
    cataloguePath = catalogue;
  },
  read(read: SegmentRead) {
    const pages = (ahead ??= new ReadAhead(reading()));
    const answer = moved(pages.read(read));
    answer.onSent = () => pages.prepare();
    return answer;
  },
  part: ({ name, place }: { name: LogName; place: PartPlace }) => reading().part(name, place),
  find: ({ name, wanted }: { name: LogName; wanted: Wanted }) => reading().find(name, wanted),
  spans: (log: number) => reading().spans(log),
  /** The files will be deleted. */
  forget: (names: readonly string[]): void => files.forget(names),
};
export type ReaderVerbs = typeof verbs;
serveVerbs(verbs);

/** The memory of the blocks is handed over: each has its own. */
function moved(page: BlockPage): Transferred<BlockPage> {
  const views = page.blocks.flatMap(({ entries, batches }) => [entries, batches]);
  const buffers = new Set(views.map((view) => view.buffer as ArrayBuffer));
  return new Transferred(page, [...buffers]);
}
