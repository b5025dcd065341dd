// Who may see the schemas of a subject, in the registry and through records.
//
// A subject has the rights of the topic that it is named after: "orders-value" and "orders-key" those of "orders"; any
// other subject those of a topic of its own name. A whole context has those of the cluster.

import { theCluster, type Resource } from "../../src/authorize.ts";
import { recordParts } from "../../src/records/schema-id.ts";
import { splitSubject } from "../../src/registry/subject-names.ts";

export function resourceOf(subject: string): Resource {
  if (splitSubject(subject).name === "") return theCluster;
  return { type: "topic", name: subject.replace(/(?<=.)-(?:key|value)$/, "") };
}

/** Who may read or write any of the topic's records may use these, even with a token for some keys. Others need `describe`:
 *  a record can name any id, and a topic's config any subject. */
export const isOwnSubject = ({ topic }: { readonly topic: string }, subject: string): boolean =>
  recordParts.some((part) => subject === `${topic}-${part}`);
