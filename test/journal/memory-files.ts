// The folder of segments as arrays in memory: what segment-file.ts does with libSQL in the plainest way, and faults on demand.

import { Fault } from "../../src/errors.ts";
import type {
  BlockPlace,
  SegmentFiles,
  SegmentHead,
  SegmentReader,
  SegmentWriter,
  StoredBlock,
  StoredPart,
  StoredState,
} from "../../src/journal/segment-file.ts";

interface MemoryFile {
  readonly blocks: (StoredBlock & { readonly witness: Uint8Array })[];
  readonly parts: StoredPart[];
  /** Null until it was finished. */
  head: Pick<SegmentHead, "merges" | "spans"> | null;
}

export class MemoryFiles implements SegmentFiles {
  readonly #files = new Map<string, MemoryFile>();

  list(): string[] {
    return [...this.#files.keys()].sort();
  }

  /** Of all blocks and parts. */
  get usedBytes(): number {
    let bytes = 0;
    for (const { blocks, parts } of this.#files.values()) {
      for (const { entries, batches } of blocks) bytes += entries.length + batches.length;
      for (const part of parts) bytes += part.bytes.length;
    }
    return bytes;
  }

  create(name: string): SegmentWriter {
    const file: MemoryFile = { blocks: [], parts: [], head: null };
    this.#files.set(name, file);
    return {
      block({ ...block }, { span, sum }, witness) {
        const [entries, batches] = [block.entries.slice(), block.batches.slice()];
        const id = file.blocks.length + 1;
        file.blocks.push({ ...block, id, span, sum, entries, batches, witness });
      },
      part(part, sum) {
        if (new MemoryReader(name, file).part(part.span, part.index, part.part) !== null)
          throw new Fault("storage_failed", `Cannot write ${name}: the part is there already`);
        file.parts.push({ ...part, sum });
      },
      finish: (head) => void (file.head = head),
      abandon: () => this.remove([name]),
    };
  }

  open(name: string): SegmentReader | null {
    const file = this.#files.get(name);
    return file === undefined ? null : new MemoryReader(name, file);
  }

  link({ from, to }: { readonly from: string; readonly to: string }): boolean {
    this.#files.set(to, this.#files.get(from)!);
    return true;
  }

  forget(): void {
    // No handles are kept.
  }

  remove(names: readonly string[]): void {
    for (const name of names) this.#files.delete(name);
  }

  sync(): void {
    // Nothing is written later.
  }

  /** An independent folder with the same bytes. */
  copy(): MemoryFiles {
    const copy = new MemoryFiles();
    for (const [name, file] of this.#files) copy.#files.set(name, structuredClone(file));
    return copy;
  }

  /** Flips a bit in the batches of a block; false when there is none. */
  flip(name: string, block: number): boolean {
    const batches = this.#files.get(name)?.blocks[block - 1]?.batches;
    if (batches === undefined || batches.length === 0) return false;
    batches[batches.length >> 1] ^= 4;
    return true;
  }

  /** Leaves what a crash before the file's end leaves: no head. */
  tear(name: string): void {
    const file = this.#files.get(name);
    if (file !== undefined) file.head = null;
  }
}

class MemoryReader implements SegmentReader {
  readonly #name: string;
  readonly #file: MemoryFile;

  constructor(name: string, file: MemoryFile) {
    this.#name = name;
    this.#file = file;
  }

  head(): SegmentHead {
    const { head, parts } = this.#file;
    const detail = `Cannot read segment ${this.#name}: it has no head`;
    if (head === null)
      throw new Fault("storage_damaged", detail, { members: { file: this.#name } });
    const states = new Map<string, StoredState>();
    for (const { span, index, bytes } of parts) {
      const before = states.get(`${span}/${index}`)?.bytes ?? 0;
      states.set(`${span}/${index}`, { span, index, bytes: before + bytes.length });
    }
    return { name: this.#name, ...head, states: [...states.values()] };
  }

  find(span: number, place: BlockPlace): number | null {
    const found = this.#file.blocks.find(
      (block) =>
        block.span === span &&
        ("offset" in place ? block.nextOffset > place.offset : block.lastIndex >= place.index) &&
        (!("timestamp" in place) || block.maxTimestamp >= place.timestamp),
    );
    return found?.id ?? null;
  }

  next(id: number): number | null {
    return id < this.#file.blocks.length ? id + 1 : null;
  }

  block(id: number): StoredBlock | null {
    return this.#file.blocks[id - 1] ?? null;
  }

  witness(id: number): Uint8Array {
    return this.#file.blocks[id - 1].witness;
  }

  part(span: number, index: number, part: number): StoredPart | null {
    return [...this.parts(span, index)].find((one) => one.part === part) ?? null;
  }

  *parts(span: number, index: number): Generator<StoredPart, void, undefined> {
    yield* this.#file.parts.filter((part) => part.span === span && part.index === index);
  }
}
