// A form for where the record list begins: at a time, or at an offset of one partition.

import { useState } from "preact/hooks";
import { go, href, integerOf, param, withParams } from "../address.ts";
import { dateTime } from "../format.ts";
import type { Topic } from "../shapes.ts";
import { closeAction } from "./action-dialog.tsx";
import { Field, Modal, PartitionField } from "./form.tsx";

/** The parameters of a list that begins now. */
export const live = { at: null, offset: null, cursor: null } as const;

const kinds = [
  ["time", "a time"],
  ["offset", "an offset"],
] as const;

export function Seek({ topic }: { readonly topic: Topic }) {
  const [kind, setKind] = useState("time");
  const [time, setTime] = useState(
    dateTime(integerOf(param("at")) ?? Date.now())
      .slice(0, 19)
      .replace(" ", "T"),
  );
  const [partition, setPartition] = useState(param("partition") || "0");
  const [offset, setOffset] = useState(param("offset"));
  // All of the second that was named.
  const at = new Date(time).getTime() + 999;
  const isComplete =
    kind === "time" ? at >= 0 : integerOf(partition) !== null && integerOf(offset) !== null;
  const submit = (event: Event): void => {
    event.preventDefault();
    closeAction();
    if (kind === "time") go(withParams({ ...live, at }, href("topics", topic.name)));
    else
      go(withParams({ ...live, partition, offset }, href("topics", topic.name, partition, offset)));
  };
  return (
    <Modal class="action" label="Seek" close={closeAction}>
      <form onSubmit={submit}>
        <h2>Seek</h2>
        <Field label="Show records up to" value={kind} set={setKind} options={kinds} />
        {kind === "time" ? (
          <Field label="Local time" type="datetime-local" value={time} set={setTime} />
        ) : (
          <div class="fields">
            <PartitionField max={topic.partitions - 1} value={partition} set={setPartition} />
            <Field label="Offset" type="number" min={0} value={offset} set={setOffset} />
          </div>
        )}
        <footer>
          <button type="button" class="button" onClick={closeAction}>
            Cancel
          </button>
          <button class="button primary" disabled={!isComplete}>
            Seek
          </button>
        </footer>
      </form>
    </Modal>
  );
}
