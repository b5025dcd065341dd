// What a route declares: method, path, who may, its query, headers and bodies, its answers, and the handler.
//
// One declaration gives validation (route-context.ts), the OpenAPI document (openapi.ts) and (action, resource) for
// authorize.
// Promise: a handler sees only values that its declaration let through.

import type { Answering } from "../http/message.ts";
import type { Action, Resource } from "../../src/authorize.ts";
import type { RateName } from "../../src/security/quota-table.ts";
import type { BodyTypes, ShapeName } from "../contract/schemas.ts";
import type { Schema } from "../contract/json-schema.ts";
import type { RouteContext } from "./route-context.ts";

export type Method = "GET" | "POST" | "PUT" | "PATCH" | "DELETE";

/** One query name or request header. */
export interface Field {
  readonly schema: Schema;
  /** Where any query is taken: a value that does not fit is the caller's own, and passed over. */
  readonly sharesName?: true;
  /** May come more than once; the value is then a list. */
  readonly repeated?: true;
  readonly required?: true;
}
export type Fields = Readonly<Record<string, Field>>;

type ValueOf<F extends Field> = F["schema"] extends { readonly type: "integer" }
  ? number
  : F["schema"] extends { readonly type: "boolean" }
    ? boolean
    : F["schema"] extends { readonly enum: readonly (infer V)[] }
      ? V
      : string;

/** The parsed values of declared fields; those that were not sent are undefined. */
export type Parsed<T extends Fields> = {
  readonly [K in keyof T]: T[K] extends { readonly repeated: true }
    ? readonly ValueOf<T[K]>[] | undefined
    : ValueOf<T[K]> | undefined;
};

/** One answer: what it means and the shape of its body. */
export interface Answer {
  readonly description: string;
  /** null: no body, or one that is no JSON (`mediaType` says which). */
  readonly shape: ShapeName | null;
  readonly mediaType?: string;
  /** Other media types of the same answer, each with its shape: of lines, the shape of one line; null: bytes. */
  readonly also?: Readonly<Record<string, ShapeName | null>>;
  readonly headers?: readonly string[];
}

export interface RouteDeclaration<Q extends Fields, H extends Fields> {
  /** operationId of the document and label of the metrics. */
  readonly id: string;
  readonly method: Method;
  /** "{topic}", "{topicId}", "{partition}", "{group}", "{id}", "{name}" and "{node}" are parameters. */
  readonly path: string;
  readonly summary: string;
  /** The first level that has it (src/levels.ts): refused with unsupported_version below. Left out: every level. */
  readonly since?: number;
  readonly action: Action;
  /** "named_in_body": the handler asks about each resource that it finds there. */
  readonly resource: Exclude<Resource["type"], "user" | "delegation_token"> | "named_in_body";
  /** Where the path names none of them. "each": the handler shows only those that the caller has the right on. "any": the
   *  right on one of them is enough. */
  readonly of?: "each" | "any";
  /** A token for some keys of the topic may call it: the handler keeps to `call.keys`. */
  readonly byKey?: true;
  /** What it asks for is a leader's to do: a caller may want to be sent there (forwarding.ts). */
  readonly redirects?: true;
  /** The audit log gets a line of the handler's own. Left out: the door writes one when a change has succeeded. */
  readonly auditsItself?: true;
  /** Late, it could undo a later change, though its action is only to read or write (leaving.ts). */
  readonly mayUndo?: boolean;
  /** A node that its disk has kept behind serves it too: without a majority, nothing else lets that node catch up. */
  readonly isServedWhileHeld?: true;
  /** It goes on when its caller has left: it takes many steps, and is worse left halfway than ended late. */
  readonly isProcedure?: true;
  /** The rate whose debt it waits for, beside request_percentage. Left out: the byte rate of a write or of a topic's read;
   *  a public route is exempt. */
  readonly quota?: RateName | "exempt";
  /** Under --cors-origin '*' any page may call it without a credential, for a topic that User:ANONYMOUS may read. */
  readonly anyOrigin?: true;
  /** A key may also come as the password of Basic credentials, and a 401 asks for those: for senders that take only a URL. */
  readonly takesBasic?: true;
  /** It describes, but heeds Rivulet-Consistency as a read does. */
  readonly readsOffsets?: true;
  /** It has no twin under /v1/topic-ids. */
  readonly byNameOnly?: true;
  readonly optionalBody?: true;
  readonly query: Q;
  /** Query parameters that are not declared are ignored instead of refused. */
  readonly takesAnyQuery?: true;
  readonly headers: H;
  /** Media types taken, each with its shape; null: bytes as they are. */
  readonly bodies?: Readonly<Record<string, ShapeName | null>>;
  readonly answers: Readonly<Record<number, Answer>>;
  readonly handle: (call: RouteContext<Q, H>) => Answering;
}

/** A declaration whose own types are forgotten: a row of the routing table. */
export type Route = RouteDeclaration<Fields, Fields>;

export type RouteFinder = (method: string, path: string) => Route | undefined;

/** Checks the handler against its declaration, then forgets the types. `query` or `headers` left out: it has none. */
export function route<
  const Q extends Fields = {},
  const H extends Fields = {},
  B extends keyof BodyTypes = never,
>({
  json,
  handle,
  ...rest
}: Omit<RouteDeclaration<Q, H>, "query" | "headers" | "handle"> & {
  query?: Q;
  headers?: H;
  /** In place of `bodies`: the handler begins with a body of this shape, read and checked by jsonBody(). */
  json?: B;
  handle: (call: RouteContext<Q, H>, body: BodyTypes[B]) => Answering;
}): Route {
  const ofJson = json && {
    bodies: { "application/json": json },
    async handle(call: RouteContext<Q, H>) {
      const body = await call.jsonBody(json);
      return body.ok ? await handle(call, body.value) : call.refuse(body);
    },
  };
  return { query: {}, headers: {}, handle, ...rest, ...ofJson } as unknown as Route;
}

/** The table with each row a second time under the topic's id. */
export function withTopicIds(routes: readonly Route[]): readonly Route[] {
  const byName = "/v1/topics/{topic}";
  const byId = routes
    .filter((route) => route.path.startsWith(byName) && route.byNameOnly !== true)
    .map((route) => ({
      ...route,
      id: `${route.id}ById`,
      path: `/v1/topic-ids/{topicId}${route.path.slice(byName.length)}`,
      summary: `${route.summary} (by topic id)`,
    }));
  return [...routes, ...byId];
}
