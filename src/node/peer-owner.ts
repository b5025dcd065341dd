// The broker, as the peer side sees it (peer-side.ts).

import type { LocalBroker } from "../broker/local-broker.ts";
import type { Controller } from "../cluster/controller.ts";
import type { JoinRequest } from "../cluster/membership.ts";
import { refreshMetadata } from "../cluster/refresh-metadata.ts";
import { registerAddress, replacementOf } from "./address-change.ts";
import type { Owner } from "./peer-side.ts";

export function ownerOf(broker: LocalBroker): Owner {
  const { controller } = broker;
  return {
    state: () => controller.state,
    onChange: (listener) => void controller.onChange(listener),
    misfit: () => controller.misfit,
    decidesAlone: () => decidesAlone(controller),
    leaderKnown: () => controller.reachesLeader,
    refresh: () => refreshMetadata(controller),
    join: (request) => broker.join(request as JoinRequest),
    moved: (news) => registerAddress(controller, news),
    replacement: (news) => replacementOf(controller, news),
    wanted: (logId, incarnation) => broker.wanted(logId, incarnation),
  };
}

function decidesAlone({ replica: { ready, members } }: Controller): boolean {
  return ready && !members.joint && members.voters.length === 1;
}
