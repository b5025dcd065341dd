// Texts of the binary log, decoded by the server's own tables. The library's differ from them in 19 character sets, so that
// a row could have one key in a snapshot and another in the log.

import type { Connection } from "./connection.ts";

/** `bytes`: a character for each. */
export type Decode = (bytes: string) => string;

/** Those that hold all of Unicode are left to the library. */
export const hasTable = (charset: string | null | undefined): boolean =>
  !/^(utf|ucs2|gb18030|binary)/.test(charset ?? "binary");

/** Costs two queries, of up to 25,000 small rows. */
export async function decoderOf(connection: Connection, charset: string): Promise<Decode> {
  const signs = new Map<string, string>();
  /** The first bytes of signs of one, two and three bytes. */
  const leads = [new Set<string>(), new Set<string>(), new Set<string>()];
  for (const { code, sign } of await tableOf(connection, charset)) {
    const bytes = String.fromCharCode(...Uint8Array.fromHex(code));
    if (bytes === sign) continue;
    signs.set(bytes, sign);
    leads[bytes.length - 1].add(`\\x${code.slice(0, 2)}`);
  }
  const [one, two, three] = leads.map((bytes) => [...bytes].join(""));
  const pattern = new RegExp(`[${three}]..|[${two}].|[${one}]`, "gs");
  return (text) => text.replace(pattern, (bytes) => signs.get(bytes) || "?");
}

/** `code` is in hex. Only EUC-JP has signs of three bytes, which begin with 0x8f. */
async function tableOf(connection: Connection, charset: string): Promise<Record<string, string>[]> {
  const [{ Maxlen }] = await connection.query("SHOW CHARSET WHERE Charset = ?", [charset]);
  const codes = [
    "SELECT n FROM bytes",
    "SELECT a.n * 256 + b.n FROM bytes a, bytes b WHERE a.n > 127",
    "SELECT 143 * 65536 + a.n * 256 + b.n FROM bytes a, bytes b WHERE a.n > 127 AND b.n > 127",
  ].slice(0, Number(Maxlen));
  const sign = `CONVERT(CHAR(n) USING ${charset})`;
  return await connection.query(
    `WITH bytes(n) AS (${Array.from({ length: 256 }, (_, n) => `SELECT ${n}`).join(" UNION ALL ")})
     SELECT HEX(CHAR(n)) AS code, CONVERT(${sign} USING utf8mb4) AS sign FROM (${codes.join(" UNION ALL ")}) codes
     WHERE n < 256 OR CHAR_LENGTH(${sign}) = 1 AND HEX(${sign}) = HEX(CHAR(n))`,
  );
}
