// Short ways to ask the REST Proxy's API in tests.

export interface Told<T> {
  readonly status: number;
  readonly body: T;
}

export interface ProxyRecord {
  readonly topic: string;
  readonly key: unknown;
  readonly value: unknown;
  readonly partition: number;
  readonly offset: number;
}

export const typeOf = (format: string): string => `application/vnd.kafka.${format}.v2+json`;

/** Each request goes to the next of the nodes, as behind a balancer. A string is sent as it is, any other body as JSON. */
export function proxyAt(urls: () => readonly string[], key?: string) {
  let turn = 0;
  async function ask<T = Record<string, unknown>>(
    line: string,
    body?: unknown,
    type = "application/json",
  ): Promise<Told<T>> {
    const [method, path] = line.split(" ");
    const url = urls()[turn++ % urls().length];
    const response = await fetch(`${url}/compat/rest-proxy${path}`, {
      method,
      headers: { "content-type": type, ...(key && { authorization: `Basic ${btoa(`u:${key}`)}` }) },
      body: typeof body === "string" ? body : JSON.stringify(body),
    });
    const text = await response.text();
    return { status: response.status, body: (text === "" ? null : JSON.parse(text)) as T };
  }

  /** A new instance that reads JSON from the beginning. */
  async function instance(group: string, config: object = {}) {
    const usual = { format: "json", "auto.offset.reset": "earliest" };
    const made = await ask<{ instance_id: string }>(`POST /consumers/${group}`, {
      ...usual,
      ...config,
    });
    const path = `/consumers/${group}/instances/${made.body.instance_id}`;
    const own: typeof ask = (line, ...rest) => ask(line.replace(" ", ` ${path}`), ...rest);
    const records = async (query = "timeout=10000") =>
      (await own<ProxyRecord[]>(`GET /records?${query}`)).body;
    const values = async (query?: string) => (await records(query)).map(({ value }) => value);
    return { path, ask: own, records, values };
  }

  function produce(topic: string, ...values: unknown[]) {
    const records = values.map((value) => ({ value }));
    return ask(`POST /topics/${topic}`, { records }, typeOf("json"));
  }

  return { ask, instance, produce };
}
