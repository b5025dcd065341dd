// /config, /mode and /contexts, what the registry says of itself, and who writes to its topic.
//
// Modes need the right on the cluster even for one subject: IMPORT lets a caller choose ids, which all subjects share.

import { fail } from "../../../src/registry/errors.ts";
import { objectOf, oneOf } from "../../../src/registry/json-fields.ts";
import { readConfig } from "../../../src/registry/records.ts";
import { configOf, defaultConfig, modeOf } from "../../../src/registry/scopes.ts";
import { contextOf, defaultContext, qualify } from "../../../src/registry/subject-names.ts";
import { writers } from "../../../src/registry/topic.ts";
import type { Operation, RegistryCall } from "./call.ts";

export const settingOperations: readonly Operation[] = [
  ["GET /config", "describe", "each", getConfig],
  ["PUT /config", "alter_configs", "cluster", setConfig],
  ["DELETE /config", "alter_configs", "cluster", deleteConfig],
  ["GET /config/{subject}", "describe", "subject", getConfig],
  ["PUT /config/{subject}", "alter_configs", "subject", setConfig],
  ["DELETE /config/{subject}", "alter_configs", "subject", deleteConfig],
  ["GET /mode", "describe", "each", getMode],
  ["PUT /mode", "alter_configs", "cluster", setMode],
  ["DELETE /mode", "alter_configs", "cluster", deleteMode],
  ["GET /mode/{subject}", "describe", "subject", getMode],
  ["PUT /mode/{subject}", "alter_configs", "cluster", setMode],
  ["DELETE /mode/{subject}", "alter_configs", "cluster", deleteMode],
  ["GET /contexts", "describe", "each", listContexts],
  ["DELETE /contexts/{context}", "alter", "cluster", deleteContext],
  ["POST /take-over", "alter", "cluster", takeOver],
  ["GET /", "describe", "public", () => ({})],
  ["POST /", "describe", "public", () => ({})],
  ["GET /v1/metadata/id", "describe", "each", getClusterId],
  ["GET /v1/metadata/version", "describe", "public", getServerVersion],
  ["GET /v1/metadata/deployment", "describe", "public", () => ({ attributes: [] })],
];

async function getConfig(call: RegistryCall) {
  const state = await call.registry.current();
  const config = configOf(state, call.scope);
  if (call.flag("defaultToGlobal")) return config;
  if (call.params.subject === undefined)
    return { ...defaultConfig, ...state.configs.get(call.scope) };
  const own =
    state.configs.get(call.scope) ??
    fail(
      "config_not_found",
      `Subject '${call.scope}' does not have subject-level compatibility configured`,
    );
  return { ...own, compatibilityLevel: config.compatibilityLevel };
}

async function setConfig(call: RegistryCall) {
  const body = await call.body();
  const { alias = "" } = readConfig(body, "The body");
  // The log's own door follows an alias for whoever may use the topic.
  if (alias !== "") call.authorize("describe", qualify(alias, contextOf(call.scope)));
  return await call.registry.change("setConfig", { subject: call.scope, body });
}

function deleteConfig(call: RegistryCall) {
  return call.registry.change("deleteConfig", { subject: call.scope });
}

async function getMode(call: RegistryCall) {
  const state = await call.registry.current();
  const inherits = call.params.subject === undefined || call.flag("defaultToGlobal");
  const mode = inherits ? modeOf(state, call.scope) : state.modes.get(call.scope);
  if (mode === undefined)
    fail("mode_not_found", `Subject '${call.scope}' does not have subject-level mode configured`);
  return { mode };
}

async function setMode(call: RegistryCall) {
  const request = { subject: call.scope, body: await call.body(), force: call.flag("force") };
  return await call.registry.change("setMode", request);
}

function deleteMode(call: RegistryCall) {
  return call.registry.change("deleteMode", {
    subject: call.scope,
    recursive: call.flag("recursive"),
  });
}

async function listContexts(call: RegistryCall) {
  const state = await call.registry.current();
  const subjects = [...state.subjects(), ...Array.from(state.contexts, (one) => qualify("", one))];
  const shown = subjects.filter((subject) => call.shows({ subject })).map(contextOf);
  const prefix = call.query.get("contextPrefix") ?? "";
  return call.page(
    [...new Set([defaultContext, ...shown])].filter((one) => one.startsWith(prefix)).sort(),
  );
}

function deleteContext(call: RegistryCall) {
  return call.registry.change("deleteContext", { subject: call.scope });
}

const readTakeOver = objectOf({ writer: oneOf(writers, "unprocessable") });

async function takeOver(call: RegistryCall) {
  const { writer = "rivulet" } = readTakeOver(await call.body(), "The body");
  await call.registry.setWriter(writer);
  return { writer };
}

function getClusterId({ http }: RegistryCall) {
  const { clusterId } = http.services.broker.status();
  const clusters = { "kafka-cluster": clusterId, "schema-registry-cluster": "schema-registry" };
  return { scope: { path: [], clusters }, id: "" };
}

function getServerVersion({ http }: RegistryCall) {
  return { version: http.services.broker.status().version, commitId: "rivulet" };
}
