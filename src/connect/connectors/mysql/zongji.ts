// The library that reads the binary log, taught how MariaDB tells the character sets of a table's columns.
//
// MariaDB lists one for a geometry too, so each column behind it would get its neighbour's: texts came as bytes, and bytes as
// spoiled texts. The end of that list is gone once an event is made, so the library's own class must be changed.
//
// For a table with MariaDB's old times it also takes all columns from the catalogue as it is now, though the log lacks only the
// digits of those times: after an ALTER TABLE, values came under their neighbours' names.
//
// It does not know MySQL's VECTOR, and so lost the names of all columns of such a table. The log holds one as it does a BLOB.

import type { Buffer } from "node:buffer";
import { importBinlogEvents } from "../../../program-files.ts";
import { driver } from "../../plugin.ts";
import { GapError } from "../capture/capture.ts";

export type Zongji = typeof import("@vlasky/zongji");

interface ColumnSchema {
  readonly COLUMN_NAME: string;
  COLUMN_TYPE: string;
}

export interface TableMap {
  tableId: number;
  schemaName: string;
  tableName: string;
  tableMap: Record<number, { columnSchemas: ColumnSchema[] }>;
  hasSelfDescribingMetadata: () => boolean;
  hasAmbiguousTemporalColumns: () => boolean;
  buildColumnSchemas: () => ColumnSchema[];
  updateColumnInfo: (this: TableMap) => void;
  columnTypes: number[];
  /** Ours: the types as the log has them. */
  loggedTypes: readonly number[];
  _readColumnMetadata: (this: TableMap, parser: unknown) => void;
  _columnCharsetIds: number[] | undefined;
  _readOptionalMetadata: (this: TableMap, parser: unknown, reader: { isMariaDb: boolean }) => void;
}

const [vectorType, blobType, geometryType] = [242, 252, 255];
/** TIMESTAMP, TIME and DATETIME as they were before MariaDB 10.1. */
const oldTimeTypes = new Set([7, 11, 12]);
const [formatType, updateType, partialUpdateType] = [15, 31, 39];

/** The library takes MariaDB's own collations for UTF-8. These are of ucs2, utf16 and utf32. */
const wideCollations = [
  { start: 640, end: 672, known: 35 },
  { start: 672, end: 704, known: 54 },
  { start: 736, end: 768, known: 60 },
  { start: 2_560, end: 2_816, known: 35 },
  { start: 2_816, end: 3_072, known: 54 },
  { start: 3_072, end: 3_328, known: 60 },
];

let original:
  Pick<TableMap, "_readColumnMetadata" | "_readOptionalMetadata" | "updateColumnInfo"> | undefined;

export const otherLibrary = (how: string): Error =>
  new Error(
    `Cannot follow the binary log: this copy of @vlasky/zongji ${how}. On each node, beside Rivulet, run: npm install @vlasky/zongji@0.9.0`,
  );

/** Throws if the package is not installed, or is not as expected. */
export async function loadZongji(): Promise<Zongji> {
  const zongji = await driver("@vlasky/zongji", () => import("@vlasky/zongji"));
  const events = await importBinlogEvents().catch(() => ({}));
  const prototype = (events as { TableMap?: { prototype: TableMap } }).TableMap?.prototype;
  if (
    prototype === undefined ||
    !String(prototype._readOptionalMetadata).includes("._columnCharsetIds")
  )
    throw otherLibrary("reads tables in another way");
  const { _readColumnMetadata, _readOptionalMetadata, updateColumnInfo } = prototype;
  original ??= { _readColumnMetadata, _readOptionalMetadata, updateColumnInfo };
  const {
    _readColumnMetadata: readSizes,
    _readOptionalMetadata: read,
    updateColumnInfo: update,
  } = original;
  prototype._readColumnMetadata = function (parser) {
    this.loggedTypes = this.columnTypes;
    this.columnTypes = this.loggedTypes.map((type) => (type === vectorType ? blobType : type));
    readSizes.call(this, parser);
  };
  prototype.updateColumnInfo = function () {
    if (this.hasSelfDescribingMetadata() && this.hasAmbiguousTemporalColumns())
      this.tableMap[this.tableId].columnSchemas = loggedColumns(this);
    update.call(this);
    for (const [at, type] of this.loggedTypes.entries())
      if (type === vectorType) this.tableMap[this.tableId].columnSchemas[at].COLUMN_TYPE = "vector";
  };
  prototype._readOptionalMetadata = function (parser, reader) {
    if (!reader.isMariaDb) return read.call(this, parser, reader);
    const types = this.columnTypes;
    this.columnTypes = types.map((type) => (type === geometryType ? blobType : type));
    read.call(this, parser, reader);
    this.columnTypes = types;
    this._columnCharsetIds = this._columnCharsetIds?.map(knownCollation);
  };
  return zongji;
}

/** As the log has them, with the catalogue's digits for the old times. Throws GapError. */
function loggedColumns(map: TableMap): ColumnSchema[] {
  const [logged, present] = [map.buildColumnSchemas(), map.tableMap[map.tableId].columnSchemas];
  const named = (columns: ColumnSchema[], name?: string) =>
    columns.find(({ COLUMN_NAME }) => COLUMN_NAME === name);
  return logged.map((column, at) => {
    if (!oldTimeTypes.has(map.columnTypes[at])) return column;
    const isRenamed = present.length === logged.length && !named(logged, present[at].COLUMN_NAME);
    const found = named(present, column.COLUMN_NAME) ?? (isRenamed ? present[at] : undefined);
    if (found === undefined || !/^(date)?time/.test(found.COLUMN_TYPE))
      throw new GapError(
        `A change of ${map.schemaName}.${map.tableName} has a time in MariaDB's old format, which cannot be read without its column ${column.COLUMN_NAME}`,
      );
    return { ...column, COLUMN_TYPE: found.COLUMN_TYPE };
  });
}

/** One of the same character set. A NO PAD collation has its sibling's number and 1,024. */
function knownCollation(id: number): number {
  if (id >= 1_024 && id < 2_048) return id - 1_024;
  return wideCollations.find(({ start, end }) => id >= start && id < end)?.known ?? id;
}

interface Dump {
  binlogData: (
    packet: { buffer: Buffer; offset: number; end: number },
    connection: unknown,
  ) => unknown;
}

/** Tells each event's type code before it is read. The library is silent on other tables' events, and keeps no unknown one's code. */
export function watchTypes(
  reader: InstanceType<Zongji["default"]>,
  tell: (type: number) => void,
): void {
  reader.on("ready", () => {
    // Each reader has a class of its own.
    const { prototype } = (reader as unknown as { BinlogClass: { prototype: Dump } }).BinlogClass;
    const read = prototype.binlogData;
    const checksumBytes = () => (reader.useChecksum ? 4 : 0);
    const assumedBytes = checksumBytes();
    prototype.binlogData = function (packet, connection) {
      const { buffer, offset } = packet;
      // Behind the packet's status and the event's time; behind the server's id; behind its whole header.
      const [typeAt, lengthAt, tableAt] = [offset + 5, offset + 10, offset + 20];
      // The library fails at partial JSON of any table, but passes over a plain update of one that is not captured.
      if (
        buffer[typeAt] === partialUpdateType &&
        !(buffer.readUIntLE(tableAt, 6) in reader.tableMap)
      )
        buffer[typeAt] = updateType;
      // The library goes by the server's setting at its start, but each file tells its own, before the room for a checksum.
      if (buffer[typeAt] === formatType) reader.useChecksum = buffer[packet.end - 5] === 1;
      // What it takes off an event's length was fixed then.
      if (checksumBytes() !== assumedBytes && packet.end >= tableAt)
        buffer.writeUInt32LE(
          buffer.readUInt32LE(lengthAt) + assumedBytes - checksumBytes(),
          lengthAt,
        );
      tell(buffer[typeAt]);
      return read.call(this, packet, connection);
    };
  });
}
