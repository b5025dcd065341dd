// A registry over HTTP, for tests.

export interface Reply {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  /** undefined: the body is not JSON. */
  readonly json: Record<string, unknown>;
}

/** `line`: "METHOD /path". A body that is not a string is sent as JSON. */
export type Ask = (line: string, body?: unknown) => Promise<Reply>;

export function registryAt(url: string, more: Record<string, string> = {}): Ask {
  return async (line, body) => {
    const [method] = line.split(" ", 1);
    const response = await fetch(url + line.slice(method.length + 1), {
      method,
      headers: { "content-type": "application/vnd.schemaregistry.v1+json", ...more },
      body: typeof body === "string" ? body : JSON.stringify(body),
    });
    const text = await response.clone().text();
    const json = (await response.json().catch(() => undefined)) as Reply["json"];
    return { status: response.status, headers: response.headers, text, json };
  };
}

/** The canonical text of an Avro record. Its fields have defaults, so any two of them are compatible. */
export function recordOf(...names: readonly string[]): string {
  const fields = names.map((name) => ({ name, type: "string", default: "" }));
  return JSON.stringify({ type: "record", name: "Order", fields });
}
