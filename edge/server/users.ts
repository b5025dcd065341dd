// /v1/users: those who log in at the Kafka port with a password.

import { refuse } from "../../src/errors.ts";
import {
  alterUser,
  credentialsOfPassword,
  credentialsOfUser,
  userNames,
} from "../../src/security/scram-users.ts";
import { route, type Route } from "./route.ts";

export const userRoutes: readonly Route[] = [
  route({
    id: "listUsers",
    method: "GET",
    path: "/v1/users",
    summary: "The SCRAM users",
    action: "describe",
    resource: "cluster",
    answers: { 200: { description: "All, by name", shape: "UserList" } },
    handle(call) {
      const { security } = call.services;
      const items = userNames(security).map((name) => ({
        name,
        mechanisms: credentialsOfUser(security, name).map(({ mechanism, iterations }) => ({
          mechanism,
          iterations,
        })),
      }));
      return call.json(200, { items });
    },
  }),
  route({
    id: "setUser",
    method: "POST",
    path: "/v1/users",
    summary: "Add a SCRAM user, or replace its password, which ends its connections",
    auditsItself: true,
    action: "alter",
    resource: "cluster",
    json: "NewUser",
    answers: {
      200: { description: "Set for SCRAM-SHA-256 and SCRAM-SHA-512", shape: "ChangedUser" },
    },
    async handle(call, body) {
      const { security, world } = call.services;
      const made = world.randomBytes(24).toHex();
      const { name, password = made } = body;
      if (typeof password !== "string" || password.length < 8 || password.length > 1_024)
        return call.refuse(
          refuse("unacceptable_credential", "A password is a text of 8 to 1,024 characters"),
        );
      const put = await credentialsOfPassword(password, world);
      const changed = await alterUser(security, call.caller, { name, put, remove: [] });
      if (!changed.ok) return call.refuse(changed);
      call.setHeader("cache-control", "no-store");
      return call.json(200, {
        name,
        ...(password === made && { password }),
        unheard: changed.unheard,
      });
    },
  }),
  route({
    id: "removeUser",
    method: "DELETE",
    path: "/v1/users/{name}",
    summary: "Remove a SCRAM user and end its connections; its ACLs and API keys stay",
    auditsItself: true,
    action: "alter",
    resource: "cluster",
    answers: { 200: { description: "Removed", shape: "ChangedUser" } },
    async handle(call) {
      const {
        name,
        services: { security },
      } = call;
      const behind = await security.catchUp();
      if (behind !== null) return call.refuse(behind);
      const remove = credentialsOfUser(security, name).map(({ mechanism }) => mechanism);
      if (remove.length === 0)
        return call.refuse(
          refuse("resource_not_found", "No user has this name: see rivulet users list"),
        );
      const changed = await alterUser(security, call.caller, { name, put: [], remove });
      return changed.ok ? call.json(200, { name, unheard: changed.unheard }) : call.refuse(changed);
    },
  }),
];
