// Text and JSON bodies in another charset than UTF-8, converted to UTF-8.
//
// Apache HttpClient and Spring send ISO-8859-1 by default, and Windows PowerShell writes files as UTF-16.
// Promise: nothing is guessed. A body is converted only if a byte order mark or `charset=` names its charset.

import { isUtf8 } from "node:buffer";
import { encodeUtf8, utf16Of } from "../../src/bytes/unicode.ts";

/** A body is converted in one step and can triple in size. */
const bytesMax = 2 * 1_048_576;

/** `body` as UTF-8. Returns it unchanged if it is UTF-8 already, or cannot be converted: callers still validate. */
export function asUtf8(body: Uint8Array, contentType = ""): Uint8Array {
  const charset = utf16Of(body) ?? /;\s?charset="?([\w-]{1,40})/i.exec(contentType)?.[1];
  if (charset === undefined || body.length > bytesMax) return body;
  // Many clients send UTF-8 under their library's default label.
  if (isUtf8(body) && !/^utf-16/i.test(charset)) return body;
  try {
    return encodeUtf8(new TextDecoder(charset, { fatal: true }).decode(body));
  } catch {
    return body;
  }
}
