// A subscription's target on a free port, which keeps what it is sent; and short ways to the routes.

export interface Pushed {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly key: string | null;
  readonly value?: string;
  readonly valueJson?: unknown;
}

export interface Received {
  readonly headers: Record<string, string>;
  readonly body: string;
  readonly records: readonly Pushed[];
  /** performance.now() */
  readonly at: number;
}

export type Answering = (received: Received) => Response | Promise<Response>;

export const status = (code: number, headers = {}): Response =>
  new Response(null, { status: code, headers });

export const allowLoopback = { jobs: { pushAllow: ["127.0.0.1"] } } as const;

/** `answer` may be replaced at any time. */
export function startReceiver(answer: Answering = () => status(204)) {
  const received: Received[] = [];
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request): Promise<Response> {
      const headers = request.headers.toJSON();
      const body = await request.text();
      const { records } = JSON.parse(body) as Pick<Received, "records">;
      const one = { headers, body, records, at: performance.now() };
      received.push(one);
      return await receiver.answer(one);
    },
  });
  const receiver = {
    url: `http://127.0.0.1:${server.port}/hook`,
    received,
    answer,
    values: () => received.flatMap(({ records }) => records.map(({ value }) => value)),
    [Symbol.asyncDispose]: () => server.stop(true),
  };
  return receiver;
}

/** What answers hold, for tests to look into. */
export interface Json {
  readonly http: number;
  readonly code: string;
  readonly detail: string;
  readonly secret: string;
  readonly state: string;
  readonly url: string;
  readonly error: string | null;
  readonly settled: number;
  readonly failed: readonly { readonly code: string }[];
  readonly items: readonly Readonly<Record<string, unknown>>[];
  readonly records: readonly (Pushed & {
    readonly lease: string;
    readonly deliveryCount: number;
  })[];
  readonly status: {
    readonly node: number;
    readonly lag: number | null;
    readonly problem: string | null;
    readonly givenUp: number;
    readonly lastAttempt: object | null;
  };
}

/** `line`: "METHOD /path". The answer's JSON, with its status as `http`. */
export async function ask(
  { url, key }: { readonly url: string; readonly key?: string },
  line: string,
  body?: object,
): Promise<Json> {
  const [method, path] = line.split(" ");
  const headers = {
    "content-type": "application/json",
    ...(key && { authorization: `Bearer ${key}` }),
  };
  const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) });
  return { ...((await response.json()) as Json), http: response.status };
}
