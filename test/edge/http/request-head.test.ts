import { heapStats } from "bun:jsc";
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { ChunkedDecoder } from "../../../edge/http/chunked.ts";
import { parseHead } from "../../../edge/http/request-head.ts";

const head = (...lines: string[]) =>
  parseHead(["GET /a?b=%2F HTTP/1.1", "Host: x", ...lines].join("\r\n"));

const heapBytes = (): number => (Bun.gc(true), heapStats().heapSize);

describe("parseHead()", () => {
  test("gives names in lower case, values without white space around them, and joins what came twice", () => {
    expect(head("X-A:  1 \t", "x-a:2", "Cookie: a", "Cookie: b", "Empty:")).toMatchObject({
      method: "GET",
      target: "/a?b=%2F",
      headers: { host: "x", "x-a": "1, 2", cookie: "a; b", empty: "" },
      bodyBytes: 0,
      keepAlive: true,
    });
  });

  test("passes over the form's type that BusyBox's wget adds to its caller's, and over no other", () => {
    const first = "content-type: text/plain";
    expect(head(first, "Content-Type: application/x-www-form-urlencoded")).toMatchObject({
      headers: { "content-type": "text/plain" },
    });
    expect(head(first, "Content-Type: application/json")).toMatchObject({ status: 400 });
  });

  test.each([
    ["POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 7\r\nContent-Length: 7", { bodyBytes: 7 }],
    ["GET /?key=m\xc3\xbcnchen HTTP/1.0", { target: "/?key=m%c3%bcnchen" }],
    ["GET / HTTP/1.0\r\nX: voil\xc3\xa0", { headers: { x: "voil\xc3\xa0" } }],
    ["GET / HTTP/1.0", { keepAlive: false }],
    ["GET / HTTP/1.0\r\nConnection: Keep-Alive", { keepAlive: true }],
    ["GET / HTTP/1.1\r\nHost: x\r\nConnection: foo, Close", { keepAlive: false }],
    ["GET http://proxy.example/a?b HTTP/1.1\r\nHost: x", { target: "/a?b" }],
    ["GET http://proxy.example HTTP/1.1\r\nHost: x", { target: "/" }],
    ["POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 12", { bodyBytes: 12 }],
    ["POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: Chunked", { bodyBytes: -1 }],
    ["POST / HTTP/1.1\r\nHost: x\r\nExpect: 100-Continue", { expectsContinue: true }],
    ["POST / HTTP/1.1\r\nHost: x\r\nExpect: ", { expectsContinue: false }],
  ])("%j", (text, wanted) => {
    expect(parseHead(text)).toMatchObject(wanted);
  });

  test.each([
    ["", 400],
    ["GET /", 400],
    ["GET  / HTTP/1.1\r\nHost: x", 400],
    ["GET /a b HTTP/1.1\r\nHost: x", 400],
    ["G(T / HTTP/1.1\r\nHost: x", 400],
    ["GET / HTTP/2.0\r\nHost: x", 505],
    ["GET / HTTP/1.1", 400],
    ["GET / HTTP/1.1\r\nHost: x\r\nHost: y", 400],
    ["GET / HTTP/1.1\r\nHost : x", 400],
    ["GET / HTTP/1.1\r\nHost: x\r\n folded", 400],
    ["GET / HTTP/1.1\r\nHost: x\nX: y", 400],
    ["GET / HTTP/1.1\r\nHost: x\r\nX: a\u0000b", 400],
    ["GET / HTTP/1.1\r\nHost: x\r\nX: a\rb", 400],
    ["POST / HTTP/1.1\r\nHost: x\r\nContent-Length: +1", 400],
    ["POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nContent-Length: 2", 400],
    ["POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 1\xa0", 400],
    ["POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding:\nchunked", 400],
    ["POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: chunked", 400],
    ["GET / HTTP/1.1\r\nHost: x\n\r\nX: y", 400],
    ["GET / HTTP/1.1\nHost: x\r\nX: y", 400],
    ["POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nTransfer-Encoding: chunked", 400],
    ["POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: gzip, chunked", 501],
    ["POST / HTTP/1.0\r\nTransfer-Encoding: chunked", 400],
    ["POST / HTTP/1.1\r\nHost: x\r\nExpect: 200-ok", 417],
  ])("%j is refused with %i", (text, status) => {
    expect(parseHead(text)).toMatchObject({ status });
  });
});

const bytes = (text: string) => new TextEncoder().encode(text);

function decode(
  pieces: readonly Uint8Array[],
): { text: string; rest: number; over: boolean } | null {
  const decoder = new ChunkedDecoder();
  let text = "";
  let rest = 0;
  for (const piece of pieces) {
    const taken = decoder.take(piece, (data) => (text += new TextDecoder().decode(data)));
    if (taken < 0) return null;
    rest += piece.length - taken;
  }
  return { text, rest, over: decoder.isOver };
}

describe("ChunkedDecoder", () => {
  test("gives the same however the body is cut, and leaves what follows it", () => {
    const body = bytes("5  \r\nhello\r\nA;x=y\r\n, world!!!\r\n0\r\nTrailer: a\r\n\r\nGET ");
    fc.assert(
      fc.property(fc.array(fc.nat(body.length), { maxLength: 12 }), (cuts) => {
        const at = [0, ...cuts.sort((a, b) => a - b), body.length];
        const pieces = at.slice(1).map((end, i) => body.subarray(at[i], end));
        expect(decode(pieces)).toEqual({ text: "hello, world!!!", rest: 4, over: true });
      }),
    );
  });

  test("keeps little more than the bytes of a line that is not whole", () => {
    const [line, before] = [bytes(`1;${"a".repeat(4_000)}`), heapBytes()];
    const decoders = Array.from({ length: 200 }, () => new ChunkedDecoder());
    for (const decoder of decoders) decoder.take(line, () => undefined);
    expect((heapBytes() - before) / decoders.length).toBeLessThan(4 * line.length);
  });

  test.each([
    "x\r\n",
    "-1\r\n",
    "5 5\r\nhello\r\n",
    "0x5\r\nhello\r\n",
    "5\nhello\r\n",
    "5\r\nhelloX\r\n",
    "1234567890abc\r\n",
    "0".repeat(5_000),
    `0\r\n${`a: ${"b".repeat(1_000)}\r\n`.repeat(5)}\r\n`,
  ])("%j is no body", (text) => {
    expect(decode([bytes(text)])).toBeNull();
  });
});
