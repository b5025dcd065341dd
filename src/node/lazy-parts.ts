// The parts behind the HTTP door that most nodes never use: what loads each, and what ends it.
//
// Left to others: loading once (lazy.ts); jobs and monitoring, which have ports and calls of their own.

import type { LocalBroker } from "../broker/local-broker.ts";
import { durableStreamsTopic, s2Topic, subscriptionsTopic } from "../cluster/topic-names.ts";
import { appendVerb as streamVerb } from "../durable-streams/verb.ts";
import type { MirrorParts } from "../mirror/site.ts";
import { mirrorTable } from "../mirror/tables.ts";
import type { PushParts } from "../push/push.ts";
import { pushVerb } from "../push/verb.ts";
import type { RecordCodecs } from "../registry/record-codecs.ts";
import { appendVerb as basinVerb } from "../s2/verb.ts";
import { Lazy, type Loader } from "./lazy.ts";
import type { Parts } from "./node.ts";

interface Needs {
  readonly site: MirrorParts;
  readonly codecs: () => RecordCodecs;
}

export function lazyParts(parts: Parts, needs: Needs) {
  const { site } = needs;
  const { world, broker, security } = site;
  const { allowPrivate = [] } = parts.options.jobs ?? {};
  const lazy = {
    mirrors: new Lazy(world, {
      load: async (closed) => new (await import("../mirror/mirrors.ts")).Mirrors(site, closed),
      use: {
        exists: () => security.rows(mirrorTable).size > 0,
        onChange: (look) => security.onChange(look),
      },
    }),
    durableStreams: new Lazy(world, {
      async load(closed) {
        const { DurableStreams } = await import("../durable-streams/durable-streams.ts");
        return new DurableStreams({ ...site, allowPrivate }, closed);
      },
      use: topicUse(broker, durableStreamsTopic),
    }),
    s2: new Lazy(world, {
      load: async () => new (await import("../s2/s2.ts")).S2(world, broker),
      use: topicUse(broker, s2Topic),
      close: (s2) => s2.close(),
    }),
    push: new Lazy(world, {
      load: () => loadPush(parts, needs),
      use: topicUse(broker, subscriptionsTopic),
      close: (push, graceMs) => push.close(graceMs),
    }),
    views: new Lazy(world, {
      load: () => loadViews(parts, broker),
      close: (views) => views.close(),
    }),
    instances: new Lazy(world, {
      async load() {
        const { Instances } = await import("../../edge/server/compat/kafka-rest/instances.ts");
        return new Instances(world, broker);
      },
    }),
  };
  const { calls } = broker.internals;
  calls.serve(streamVerb, async (call) => (await lazy.durableStreams.open()).streams.answer(call));
  calls.serve(basinVerb, async (call) => (await lazy.s2.open()).answer(call));
  calls.serve(pushVerb, async (call) => (await lazy.push.open()).answer(call));
  broker.guardGroups(async (group) => {
    if (broker.topics.named(subscriptionsTopic) !== null)
      await (await lazy.push.open()).checkUnused(group);
  });
  return lazy;
}

/** A part is in use once the cluster has that topic. */
export function topicUse(broker: LocalBroker, name: string): Loader<unknown>["use"] {
  return {
    exists: () => broker.topics.named(name) !== null,
    onChange: (look) => broker.controller.onChange(look),
  };
}

async function loadPush({ options: { jobs } }: Parts, { site, codecs }: Needs) {
  const [{ Push }, { decodeLeased, showOf }] = await Promise.all([
    import("../push/push.ts"),
    import("../../edge/server/leased-records.ts"),
  ]);
  const { world, broker, security } = site;
  const [secrets, allow] = [jobs?.secrets ?? null, jobs?.pushAllow ?? []];
  const services = { world, broker, security, codecs: codecs() };
  const decode: PushParts["decode"] = (caller, group, records) =>
    decodeLeased({ services, context: { caller } }, group, records);
  return new Push({ world, broker, security, secrets, allow, showOf, decode });
}

async function loadViews({ world, opened, options }: Parts, broker: LocalBroker) {
  const { Views } = await import("../views/views.ts");
  const { functionFiles } = await import("../plugin-files.ts");
  const plugins = functionFiles(options.jobs?.plugins ?? null);
  return new Views({ broker, world, folder: opened.dir, plugins });
}
