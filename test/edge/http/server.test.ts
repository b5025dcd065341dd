// The HTTP server on real sockets, over a handler that tells what it was asked.

import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { once } from "node:events";
import { connect, type IncomingHttpHeaders, type IncomingHttpStatusHeader } from "node:http2";
import type { Answering, HttpRequest, LiveLine } from "../../../edge/http/message.ts";
import { HttpServer } from "../../../edge/http/server.ts";
import { onBun, onNode, type Listen, type Place } from "../../../src/sockets/listen.ts";
import { until } from "../../world/real-time.ts";
import { StillWorld } from "../../world/virtual-world.ts";
import { Line } from "../line.ts";

let server: HttpServer | null = null;
let lines: Line[] = [];
let world = new StillWorld();
let bound: Listen;

afterEach(async () => {
  for (const { socket } of lines) socket.destroy();
  lines = [];
  const stopped = server?.stop(1_000);
  world.advance(1_000);
  await stopped;
});

function listen(
  answer: (request: HttpRequest) => Answering,
  limits: { readonly connectionsMax?: number; readonly heldBytesMax?: number } = {},
): void {
  world = new StillWorld();
  const all = { connectionsMax: 100, heldBytesMax: 1e9, ...limits };
  server = new HttpServer({ listen: bound, world, ...all, answer });
}

const line = (): Line => {
  const opened = new Line(server!.port);
  lines.push(opened);
  return opened;
};

/** Answers a turn of the event loop later, with the method, the target and the body. */
async function echo({ method, target, body }: HttpRequest) {
  let text = "";
  for (let chunk = await body?.read(); chunk; chunk = await body?.read())
    text += new TextDecoder().decode(chunk);
  await new Promise((resolve) => setImmediate(resolve));
  return { status: 200, headers: {}, body: `${method} ${target} ${text};` };
}

const post = (target: string, body: string): string =>
  `POST ${target} HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
const said = ({ text }: Line): string[] => text.match(/(?:GET|POST) [^;]*;/g) ?? [];
const bodyOf = ({ text }: Line): string => text.slice(text.indexOf("\r\n\r\n") + 4);

/** A live body with an empty write in its middle. */
function oneTwo(live: LiveLine) {
  for (const text of ["one", "", "two"]) live.write(new TextEncoder().encode(text));
  live.end();
  return { drained: () => undefined, left: () => undefined };
}

const runtimes: readonly [string, (place: Place) => Listen | Promise<Listen>][] = [
  ["Bun.listen", onBun],
  ["node:net", onNode],
];

describe.each(runtimes)("on %s", (_, bind) => {
  beforeEach(async () => {
    bound = await bind({ hostname: "127.0.0.1", port: 0, allowHalfOpen: true });
  });

  describe("a connection", () => {
    test.each([200, 2_000])(
      "is counted for what a head of %d short fields takes",
      async (count) => {
        const asked: HttpRequest[] = [];
        const answer = (request: HttpRequest) => (
          asked.push(request),
          new Promise<never>(() => {})
        );
        listen(answer, { heldBytesMax: 150 * count });
        const fields = Array.from({ length: count }, (_, i) => `f${i}:\r\n`).join("");
        for (const client of [line(), line()])
          client.send(`GET / HTTP/1.1\r\nHost: x\r\n${fields}\r\n`);
        await until(() => asked.length === 2, "both requests");
        await until(() => asked.some(({ signal }) => signal.aborted), "room to be made");
      },
    );

    test("on which requests are sent ahead answers each of them in their order", async () => {
      listen(echo);
      const client = line();
      const get = "GET /b HTTP/1.1\r\nHost: x\r\n\r\n";
      client.send(post("/a", "1") + get + post("/c", "3") + get.repeat(50));
      await client.until(() => said(client).length === 53);
      expect(said(client).slice(0, 4)).toEqual([
        "POST /a 1;",
        "GET /b ;",
        "POST /c 3;",
        "GET /b ;",
      ]);
    });

    test("whose caller has closed its sending side brings the answers", async () => {
      listen(echo);
      const client = line();
      client.socket.end(post("/a", "1") + post("/b", "2"));
      await client.until(() => client.closed);
      expect(said(client)).toEqual(["POST /a 1;", "POST /b 2;"]);
    });

    test("begins one request per turn, and none while an answer lies unread", async () => {
      let [begun, inTurn, inTurnMax] = [0, 0, 0];
      const large = new Uint8Array(1_000_000);
      listen(({ target }) => {
        if (target === "/other") return { status: 200, headers: {}, body: "GET other;" };
        if (inTurn === 0) setImmediate(() => (inTurn = 0));
        inTurnMax = Math.max(inTurnMax, ++inTurn);
        return { status: 200, headers: {}, body: ++begun > 10 && begun < 50 ? large : "" };
      });
      const [greedy, other] = [line(), line()];
      greedy.socket.pause();
      greedy.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n".repeat(60));
      await until(() => begun > 10, "the first large answer");
      other.send("GET /other HTTP/1.1\r\nHost: x\r\n\r\n".repeat(100));
      await other.until(() => said(other).length === 100);
      expect(begun).toBeLessThan(50);
      greedy.socket.resume();
      await until(() => begun === 60, "all requests to be begun");
      expect(inTurnMax).toBe(1);
    });

    test("of a crowd that asks at once waits for a later turn, and is answered though half closed", async () => {
      let [inTurn, inTurnMax] = [0, 0];
      listen(
        (request) => {
          if (inTurn === 0) setImmediate(() => (inTurn = 0));
          inTurnMax = Math.max(inTurnMax, ++inTurn);
          return echo(request);
        },
        { connectionsMax: 200 },
      );
      const crowd = Array.from({ length: 120 }, line);
      await Promise.all(crowd.map(({ socket }) => once(socket, "connect")));
      for (const [i, { socket }] of crowd.entries()) socket.end(post("/a", `${i}`));
      await until(() => crowd.every(({ closed }) => closed), "all answers");
      expect(crowd.flatMap(said)).toEqual(crowd.map((_one, i) => `POST /a ${i};`));
      // The budget is renewed within a turn as it is counted here.
      expect(inTurnMax).toBeLessThanOrEqual(2 * 32);
    });

    test("of an address that sends more than can be kept is read by the clock, and nobody else waits for that", async () => {
      let [stalled, kept] = [0, 0];
      listen(
        async (request) => {
          const { body, target } = request;
          let bytes = 0;
          for (
            let piece = await body?.read();
            piece;
            piece = await body?.read().catch(() => null)
          ) {
            body!.keep((bytes += piece.length));
            if (target === "/second") kept = bytes;
            else stalled = bytes;
          }
          return echo({ ...request, method: "POST", target, body: null });
        },
        { heldBytesMax: 3_000_000 },
      );
      const [first, second, other] = [line(), line(), line()];
      first.socket.write(post("/first", "x".repeat(1_000_000)).slice(0, -1));
      await until(() => stalled === 999_999, "the first body");
      // Its turn among the uploads lapses.
      world.advance(1_000);
      second.socket.write(post("/second", "x".repeat(8_000_000)));
      await until(() => first.closed, "room to be made");
      other.send("GET /other HTTP/1.1\r\nHost: x\r\n\r\n".repeat(100));
      await other.until(() => said(other).length === 100);
      expect(kept).toBeLessThan(6_000_000);
      await until(() => (world.advance(10), said(second).length === 1), "the body to be read");
      expect(kept).toBe(8_000_000);
    });

    test("that comes whole with each new connection of such an address is read by the clock too", async () => {
      let begun = 0;
      listen(
        (request) =>
          request.method === "GET" ? echo(request) : ((begun += 1), new Promise(() => undefined)),
        { heldBytesMax: 100_000 },
      );
      const other = line();
      const call = (): Line => {
        const one = line();
        one.socket.write(post("/unread", "x".repeat(40_000)));
        return one;
      };
      const first = [call(), call(), call()];
      await until(() => first.some(({ closed }) => closed), "room to be made");
      await Promise.all(Array.from({ length: 30 }, () => once(call().socket, "connect")));
      other.send("GET /other HTTP/1.1\r\nHost: x\r\n\r\n".repeat(100));
      await other.until(() => said(other).length === 100);
      expect(begun).toBeLessThanOrEqual(3 + 4);
      await until(() => (world.advance(10), begun === 33), "all to be read");
    });

    test("of such an address keeps no short request on a new connection waiting for the clock", async () => {
      listen(
        (request) => (request.method === "GET" ? echo(request) : new Promise(() => undefined)),
        { heldBytesMax: 100_000 },
      );
      const large = [line(), line(), line()];
      for (const one of large) one.socket.write(post("/unread", "x".repeat(40_000)));
      await until(() => large.some(({ closed }) => closed), "room to be made");
      const short = Array.from({ length: 30 }, line);
      for (const one of short) one.socket.write("GET /short HTTP/1.1\r\nHost: x\r\n\r\n");
      await until(() => short.every((one) => said(one).length === 1), "all answers");
    });

    test("of an address whose large body was refused for want of room is read by the clock too", async () => {
      listen(async (request) => ({ ...(await echo(request)), status: 503, body: "POST ;" }));
      const [sender, other] = [line(), line()];
      sender.socket.write(post("/a", "x".repeat(4_000_000)).repeat(2));
      await until(() => said(sender).length > 0, "the first answer");
      other.send("GET /other HTTP/1.1\r\nHost: x\r\n\r\n".repeat(100));
      await other.until(() => said(other).length === 100);
      expect(said(sender)).toHaveLength(1);
      await until(() => (world.advance(10), said(sender).length === 2), "the second answer");
    });

    test("hands on a body of one-byte chunks in few pieces, and serves others meanwhile", async () => {
      const sizes: number[] = [];
      listen(async (request) => {
        const { body } = request;
        for (let piece = await body?.read(); piece; piece = await body?.read())
          sizes.push(piece.length);
        return echo(request);
      });
      const client = line();
      const head = "POST /a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n";
      client.socket.end(`${head}${"1\r\nx\r\n".repeat(50_000)}0\r\n\r\n${post("/b", "")}`);
      await client.until(() => client.closed);
      expect(said(client)).toEqual(["POST /a ;", "POST /b ;"]);
      expect(sizes.reduce((sum, size) => sum + size)).toBe(50_000);
      expect(sizes.length).toBeLessThan(100);
      expect(Math.max(...sizes)).toBeLessThan(2_000);
    });

    test("answers a request whose lines end in a bare LF, and nothing behind it", async () => {
      listen(echo);
      const client = line();
      client.send(`${post("/a", "1")}\n${post("/b", "2").replaceAll("\r", "")}${post("/c", "3")}`);
      await client.until(() => client.closed);
      expect(said(client)).toEqual(["POST /a 1;", "POST /b 2;"]);
    });

    test.each([
      "GET / HTTP/1.1\r\nHost: x\n\n",
      "GET / HTTP/1.1\r\nHost: x\r\n\n",
      "GET / HTTP/1.1\r\nHost: x\n\r\n",
      "GET / HTTP/1.1\nHost: x\r\n\r\n",
      "GET / HTTP/1.1\nHost: x\r\nX: y\n\n",
    ])("refuses mixed line ends at once: %j", async (head) => {
      listen(echo);
      const client = line();
      client.send(head);
      await until(() => client.closed, "the refusal");
      expect(client.text).toMatch(/^HTTP.1.1 400 .*Lines must end in CR LF/s);
    });

    test("keeps an unread answer for as long as its caller sends the body, and no longer", async () => {
      let [received, hasLeft] = [0, false];
      listen(({ body, signal }) => {
        signal.addEventListener("abort", () => (hasLeft = true));
        const count = async () => {
          while (await body!.read()) received += 1;
        };
        count().catch(() => undefined);
        const endless = new ReadableStream({ pull: (to) => to.enqueue(new Uint8Array(8e6)) });
        return { status: 200, headers: {}, body: endless };
      });
      const client = line();
      client.socket.pause();
      client.send("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 99\r\n\r\n");
      for (let sent = 1; sent <= 10; sent++) {
        client.send("x");
        await until(() => received === sent || hasLeft, "the byte");
        world.advance(30_000);
      }
      expect(hasLeft).toBe(false);
      await until(() => (world.advance(30_000), hasLeft), "the silent caller to be given up");
    });

    test("tells a handler that its caller left", async () => {
      const left = Promise.withResolvers<void>();
      listen(({ signal }) => {
        signal.addEventListener("abort", () => left.resolve());
        return new Promise(() => undefined);
      });
      const client = line();
      client.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
      await once(client.socket, "connect");
      client.socket.end();
      await left.promise;
    });

    test("says 100 Continue to who asks and whose body is wanted", async () => {
      listen(echo);
      const client = line();
      client.send(
        "POST / HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n",
      );
      await client.until(() => client.text === "HTTP/1.1 100 Continue\r\n\r\n");
      client.send("a");
      await client.until(() => said(client)[0] === "POST / a;");
    });

    test("says 100 Continue before an answer whose stream reads the body", async () => {
      listen(({ body }) => {
        async function pull(controller: ReadableStreamDefaultController<Uint8Array>) {
          controller.enqueue((await body!.read())!);
          controller.close();
        }
        return {
          status: 200,
          headers: {},
          body: new ReadableStream({ pull }, { highWaterMark: 0 }),
        };
      });
      const client = line();
      client.send(
        "POST / HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n",
      );
      await client.until(() => client.text.includes("100 Continue"));
      client.send("a");
      await client.until(() => client.text.endsWith("0\r\n\r\n"));
      expect(client.text.match(/HTTP\/1.1 \d+/g)).toEqual(["HTTP/1.1 100", "HTTP/1.1 200"]);
      expect(client.text).toEndWith("\r\n\r\n1\r\na\r\n0\r\n\r\n");
    });

    test("ends when it refuses who was not told to go on: no one could tell a body that follows from a request", async () => {
      listen(() => ({ status: 415, headers: {}, body: null }));
      const client = line();
      const head = "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n";
      client.send(`${head}\r\nbody.`);
      await client.until(() => client.text.includes("keep-alive: timeout=75"));
      client.send(`${head}Expect: 100-continue\r\n\r\n`);
      await client.until(() => client.closed);
      expect(client.text).toEndWith("connection: close\r\n\r\n");
    });

    test("ends when it answers before a short body is whole: a proxy may send the next request in its place", async () => {
      listen(() => ({ status: 401, headers: {}, body: "no" }));
      const client = line();
      client.send(post("/", "ab").slice(0, -1));
      await client.until(() => client.text.endsWith("no"));
      expect(client.text).toContain("connection: close");
      await client.until(() => client.closed);
    });

    test("is read no further than the handler reads, and a long body that nobody reads ends it", async () => {
      listen(() => ({ status: 413, headers: {}, body: "no" }));
      const client = line();
      client.send(
        `POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000\r\n\r\n${"a".repeat(500_000)}`,
      );
      await client.until(() => client.text.includes("no"));
      client.send("a".repeat(500_000));
      expect(client.text).toContain("connection: close");
      await client.until(() => client.closed);
    });

    test("that is idle outlives a balancer's 60 s and ends later; one whose head does not come ends soon", async () => {
      listen(echo);
      const [idle, slow] = [line(), line()];
      idle.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
      slow.send("GET / HTTP/1.1\r\nHo");
      await idle.until(() => said(idle).length === 1);
      await until(() => {
        world.advance(100);
        return slow.closed;
      }, "the slow head to be given up");
      expect([slow.text.slice(0, 12), idle.closed]).toEqual(["HTTP/1.1 408", false]);
      expect(world.monotonic()).toBeLessThan(30_000);
      world.advance(62_000 - world.monotonic());
      idle.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
      await idle.until(() => said(idle).length === 2);
      world.advance(80_000);
      await idle.until(() => idle.closed);
    });
  });

  test("beyond the cap the quietest of the largest crowd makes room, and everybody else is served", async () => {
    listen(echo, { connectionsMax: 20 });
    const silent = Array.from({ length: 40 }, line);
    await until(() => silent.filter(({ closed }) => closed).length === 20, "20 to make room");
    const honest = line();
    honest.send(post("/a", "1"));
    await honest.until(() => said(honest).length === 1);
  });

  const long = "x".repeat(30_000);
  test.each([
    ["a head that is not whole", `GET / HTTP/1.1\r\nHost: x\r\nX: ${long}`],
    [
      "a body that nobody reads",
      `POST /wait HTTP/1.1\r\nHost: x\r\nContent-Length: 99999\r\n\r\n${long}`,
    ],
    [
      "a body whose reader wants all of it",
      `POST /keep HTTP/1.1\r\nHost: x\r\nContent-Length: 99999\r\n\r\n${long}`,
    ],
    ["a long head of a request under way", `GET /wait HTTP/1.1\r\nHost: x\r\nX: ${long}\r\n\r\n`],
    [
      "a request ahead of its turn",
      `GET /wait HTTP/1.1\r\nHost: x\r\n\r\nGET / HTTP/1.1\r\nHost: x\r\nX: ${long}`,
    ],
  ])("%s is held for its caller, and the quietest callers lose it", async (_, bytes) => {
    listen(
      async (request) => {
        if (request.target === "/keep")
          request.body?.keep((await request.body.read())?.length ?? 0);
        return request.target === "/" ? echo(request) : new Promise(() => undefined);
      },
      { heldBytesMax: 100_000 },
    );
    const callers = Array.from({ length: 8 }, line);
    for (const caller of callers) caller.send(bytes);
    await until(
      () => callers.filter(({ closed }) => closed).length === 5,
      "5 callers to be cut off",
    );
    const honest = line();
    honest.send(post("/", "1"));
    await honest.until(() => said(honest).length === 1);
    expect(callers.filter(({ closed }) => closed).length).toBe(5);
  });

  test("who speaks HTTP/2 is told in HTTP/2 that this is HTTP/1.1", async () => {
    listen(echo);
    const session = connect(`http://127.0.0.1:${server!.port}`);
    session.on("error", () => undefined);
    const stream = session.request({ ":path": "/livez" });
    const [headers] = (await once(stream, "response")) as [
      IncomingHttpHeaders & IncomingHttpStatusHeader,
    ];
    let text = "";
    for await (const chunk of stream) text += String(chunk);
    session.close();
    expect([headers[":status"], headers["content-type"]]).toEqual([
      505,
      "application/problem+json",
    ]);
    expect(text).toContain("This port speaks HTTP/1.1");
  });

  test("a streamed answer comes without chunks to who speaks HTTP/1.0, also where a Host is named", async () => {
    listen(() => ({ status: 200, headers: {}, body: new Blob(["some"]).stream() }));
    const client = line();
    client.send("GET / HTTP/1.0\r\nHost: x\r\n\r\n");
    await client.until(() => client.closed);
    expect(client.text).toEndWith("\r\n\r\nsome");
    expect(client.text).not.toContain("chunked");
  });

  test.each(["1.0", "1.1"])(
    "a streamed answer by HTTP/%s goes on when its caller closes its sending side",
    async (version) => {
      listen(({ signal }) => ({
        status: 200,
        headers: {},
        body: new ReadableStream({
          start(controller) {
            controller.enqueue(Buffer.from("first"));
            signal.addEventListener("abort", () => {
              controller.enqueue(Buffer.from("last"));
              controller.close();
            });
          },
        }),
      }));
      const client = line();
      client.send(`GET / HTTP/${version}\r\nHost: x\r\n\r\n`);
      await client.until(() => client.text.includes("first"));
      client.socket.end();
      await client.until(() => client.closed);
      expect(client.text).toContain("last");
    },
  );

  test("an answer whose source fails on its way is no whole answer", async () => {
    listen(() => ({
      status: 200,
      headers: {},
      body: new ReadableStream({
        pull(controller) {
          controller.enqueue(new TextEncoder().encode("some"));
          controller.error(new Error("gone"));
        },
      }),
    }));
    const response = fetch(`http://127.0.0.1:${server!.port}/`).then((answer) => answer.text());
    expect(await response.catch(() => "failed")).toBe("failed");
  });

  test.each([
    ["GET / HTTP/1.1", 200, "3\r\none\r\n3\r\ntwo\r\n0\r\n\r\n"],
    ["GET / HTTP/1.0", 200, "onetwo"],
    ["GET / HTTP/1.1", 101, "onetwo"],
    ["HEAD / HTTP/1.1", 200, ""],
  ])("a live body for %s with status %d is sent as %j", async (request, status, sent) => {
    listen(() => ({ status, headers: {}, body: oneTwo }));
    const client = line();
    client.send(`${request}\r\nHost: x\r\n\r\n`);
    await client.until(() => client.closed);
    expect(bodyOf(client)).toBe(sent);
    expect(client.text.includes("transfer-encoding: chunked")).toBe(sent.endsWith("0\r\n\r\n"));
  });

  test("a live body is told when its caller has taken all; silence behind that ends nothing", async () => {
    const opened = Promise.withResolvers<LiveLine>();
    const events: string[] = [];
    const source = {
      drained: () => void events.push("drained"),
      left: () => void events.push("left"),
    };
    const body = (live: LiveLine) => {
      opened.resolve(live);
      return source;
    };
    listen(() => ({ status: 200, headers: {}, body }));
    const client = line();
    client.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
    const live = await opened.promise;
    client.socket.pause();
    const piece = new Uint8Array(1_000_000).fill(97);
    let count = 1;
    while (live.write(piece)) count++;
    expect(events).toEqual([]);
    client.socket.resume();
    await client.until(() => client.text.endsWith("a\r\n") && events.length > 0);
    world.advance(200_000);
    expect(live.write(new TextEncoder().encode("more"))).toBe(true);
    live.end();
    await client.until(() => client.closed);
    const sent =
      `f4240\r\n${"a".repeat(piece.length)}\r\n`.repeat(count) + "4\r\nmore\r\n0\r\n\r\n";
    expect(bodyOf(client) === sent).toBe(true);
    expect(events).toEqual(["drained", "left"]);
  });
});
