// Hands the leadership of a partition, or of the controller, to another replica.

import { useState } from "preact/hooks";
import { ActionDialog } from "../parts/action-dialog.tsx";
import { Field } from "../parts/form.tsx";
import { isDown, nodeName } from "../parts/nodes.tsx";
import { v1 } from "../request.ts";
import type { ClusterPartition, ReplicatedLog } from "../shapes.ts";

export function TransferLeader({ log }: { readonly log: ClusterPartition | ReplicatedLog }) {
  const { leader, members } = log;
  const name = "topic" in log ? `${log.topic}-${log.partition}` : "the controller";
  const place =
    "topic" in log ? { topic: log.topic, partition: log.partition } : { controller: true };
  const candidates = members
    .filter(({ nodeId, voter, inSync }) => voter && inSync && nodeId !== leader && !isDown(nodeId))
    .map(({ nodeId }) => nodeId);
  const [chosen, choose] = useState("");
  const to = candidates.find((id) => id === Number(chosen)) ?? candidates.at(0);
  const isPossible = leader !== null && to !== undefined;
  return (
    <ActionDialog
      title="Transfer leader"
      effect={
        isPossible
          ? `The leader of ${name} changes from ${nodeName(leader)} to ${nodeName(to)}. Writes wait for a moment; none is lost.`
          : `No other replica of ${name} is in sync, so none can take over.`
      }
      request={
        isPossible
          ? { method: "POST", path: v1(["cluster", "transfer"]), body: { ...place, to } }
          : null
      }
      done={() => ({ text: `Node ${to} leads ${name}.` })}
    >
      {isPossible && (
        <Field
          label="New leader"
          value={String(to)}
          set={choose}
          options={candidates.map((id) => [String(id), nodeName(id)])}
        />
      )}
    </ActionDialog>
  );
}
