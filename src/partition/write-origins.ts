// Through which nodes a partition's writes came to its leader (broker/writer-following.ts asks).

export class WriteOrigins {
  #here = 0;
  #forwarded: Map<number, number> | null = null;

  /** `origin`: the node that forwarded it, if one did. */
  count(origin: number | undefined): void {
    if (origin === undefined) this.#here += 1;
    else (this.#forwarded ??= new Map()).set(origin, (this.#forwarded.get(origin) ?? 0) + 1);
  }

  /** Since the last call; `nodeId` is this node's. */
  take(nodeId: number): readonly (readonly [nodeId: number, writes: number])[] {
    const counts = [...(this.#forwarded ?? [])];
    if (this.#here > 0) counts.push([nodeId, this.#here]);
    this.#here = 0;
    this.#forwarded = null;
    return counts;
  }
}
