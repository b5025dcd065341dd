// /v1/apps: Streams apps that the nodes run. Left to others: placing and restarting their tasks (src/jobs).

import { theCluster } from "../../src/authorize.ts";
import { granted, refuse } from "../../src/errors.ts";
import { withoutQuotes, type JobName, type JobSpec, type NewJob } from "../../src/jobs/job.ts";
import { appNameRule, isAppName } from "../../src/streams/runtime/run-options.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Route } from "./route.ts";
import { nodePart } from "./services.ts";

const path = "/v1/apps/{name}";

export const appRoutes: readonly Route[] = [
  route({
    id: "listApps",
    method: "GET",
    path: "/v1/apps",
    summary: "The Streams apps that were deployed to the nodes",
    action: "describe",
    resource: "cluster",
    answers: { 200: { description: "All, by name", shape: "AppList" } },
    async handle(call) {
      const { specs } = granted(await (await jobsOf(call)).list("app"));
      return call.json(200, { items: specs.map(shown) });
    },
  }),
  route({
    id: "deployApp",
    method: "PUT",
    path,
    summary:
      "Have the nodes run an app, or a new version of it, with the caller's rights. Needs --allow-deploy",
    action: "alter",
    resource: "cluster",
    json: "NewApp",
    answers: { 200: { description: "Stored; its status tells when it runs", shape: "App" } },
    async handle(call, body) {
      if (call.services.options.allowDeploy !== true)
        return call.refuse(
          refuse("policy_violation", "Cannot deploy: this node was started without --allow-deploy"),
        );
      if (!isAppName(call.name))
        return call.refuse(refuse("invalid_request", `The name of an app is ${appNameRule}`));
      const { principal, narrowed } = call.caller;
      const { code, shards: tasks } = body;
      const jobs = await jobsOf(call);
      const before = await jobs.get(nameOf(call));
      const ifRevision =
        !before.ok && before.code === "job_not_found" ? null : granted(before).spec.revision;
      const job: NewJob = {
        ...nameOf(call),
        config: { code },
        tasks,
        target: "running",
        principal,
        narrowed,
      };
      return call.json(200, shown(granted(await jobs.put(job, { ifRevision })).spec));
    },
  }),
  route({
    id: "describeApp",
    method: "GET",
    path,
    summary: "Where an app's shards run, and how they do",
    action: "describe",
    resource: "cluster",
    answers: { 200: { description: "As their nodes tell now", shape: "AppStatus" } },
    async handle(call) {
      const jobs = await jobsOf(call);
      const { spec } = granted(await jobs.get(nameOf(call)));
      const { tasks } = granted(await jobs.status(spec));
      const told = call.may("alter", theCluster)
        ? tasks
        : tasks.map((task) => withoutQuotes(task, "who may alter the cluster"));
      return call.json(200, { ...shown(spec), tasks: told });
    },
  }),
  route({
    id: "setAppTarget",
    method: "PATCH",
    path,
    summary: "Stop an app, or start it again",
    action: "alter",
    resource: "cluster",
    json: "AppTarget",
    answers: { 200: { description: "Stored; its status tells when it is so", shape: "App" } },
    async handle(call, body) {
      const jobs = await jobsOf(call);
      const { spec } = granted(await jobs.get(nameOf(call)));
      const changed = await jobs.put({ ...spec, ...body }, { ifRevision: spec.revision });
      return call.json(200, shown(granted(changed).spec));
    },
  }),
  route({
    id: "deleteApp",
    method: "DELETE",
    path,
    summary: "Stop an app and forget its code; its state and views stay in the log",
    action: "alter",
    resource: "cluster",
    answers: { 204: { description: "Deleted", shape: null } },
    async handle(call) {
      granted(await (await jobsOf(call)).delete(nameOf(call)));
      return respond(call.context, { status: 204, type: null }, null);
    },
  }),
  route({
    id: "getAppLog",
    method: "GET",
    path: `${path}/log`,
    summary: "The last 200 lines of each of an app's shards, which may show its records",
    action: "alter",
    resource: "cluster",
    auditsItself: true,
    answers: { 200: { description: "Oldest first", shape: "AppLog" } },
    async handle(call) {
      const jobs = await jobsOf(call);
      const { spec } = granted(await jobs.get(nameOf(call)));
      const logs = await Promise.all(
        Array.from({ length: spec.tasks }, (_, task) => jobs.logs({ ...nameOf(call), task })),
      );
      const items = logs.flatMap((log, shard) =>
        log.ok ? log.lines.map((line) => ({ shard, ...line })) : [],
      );
      return call.json(200, { items: items.sort((a, b) => a.time - b.time) });
    },
  }),
];

const jobsOf = ({ services }: Pick<RouteContext, "services">) => nodePart(services, "jobs")();

const nameOf = ({ name }: Pick<RouteContext, "name">): JobName => ({ kind: "app", name });

const shown = ({ name, tasks, target, revision, principal }: JobSpec) => ({
  name,
  shards: tasks,
  target,
  revision,
  principal,
});
