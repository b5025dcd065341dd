// A peer's refusal which proves that the cluster has given this node up.
//
// Nobody calls such a node any more, so only the answer to its own hello can tell it. Several of them may be a majority by what
// they know. Promise: made only where the member's key has signed that very hello (handshake-client.ts); any other refusal may be forged.

import { Fault } from "../errors.ts";

export class Dismissal extends Fault {}
