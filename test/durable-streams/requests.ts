// Short ways to speak the Durable Streams protocol to a node.

import { fetchFrom } from "../../src/testing/surroundings.ts";

export const root = "/compat/durable-streams/v1/stream/";

type Headers = Readonly<Record<string, string>>;

/** `line`: "METHOD path". A text goes as text/plain, anything else as JSON. */
export function ask(
  { url }: { readonly url: string },
  line: string,
  { body, ...headers }: { readonly body?: unknown } & Readonly<Record<string, unknown>> = {},
): Promise<Response> {
  const [method, path] = line.split(" ");
  const isText = typeof body === "string";
  const type = isText ? "text/plain" : "application/json";
  return fetchFrom(url + root + path, {
    method,
    headers: { ...(body !== undefined && { "content-type": type }), ...(headers as Headers) },
    ...(body !== undefined && { body: isText ? body : JSON.stringify(body) }),
  });
}

export const statusOf = async (...asked: Parameters<typeof ask>): Promise<number> => {
  const response = await ask(...asked);
  await response.arrayBuffer();
  return response.status;
};

export const textOf = async (node: { readonly url: string }, path: string): Promise<string> =>
  (await ask(node, `GET ${path}`)).text();

export const by = (id: string, epoch: number, seq: number): Headers => ({
  "producer-id": id,
  "producer-epoch": String(epoch),
  "producer-seq": String(seq),
});

export const forkOf = (path: string): Headers => ({ "stream-forked-from": root + path });
