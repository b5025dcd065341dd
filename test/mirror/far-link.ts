// The way to a node's HTTP door, made long or stalled. Bandwidth and TCP's windows stay those of the loopback.

import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";

export class FarLink implements Disposable {
  readonly #server = createServer();
  readonly #stalled = new Set<Socket>();
  #bytesLeft = Infinity;
  #onStall = (): void => undefined;

  /** Each question arrives `tripMs` late. */
  static async to(url: string, tripMs: number): Promise<FarLink> {
    const link = new FarLink();
    link.#server.on("connection", (near) => {
      const far = connect(Number(new URL(url).port), "127.0.0.1");
      near.on("data", (bytes) => setTimeout(() => far.write(bytes), tripMs));
      far.on("data", (bytes: Buffer) => link.#pass(bytes, { far, near }));
      near.on("error", () => undefined).on("close", () => far.destroy());
      far.on("error", () => undefined).on("close", () => near.end());
    });
    await once(link.#server.listen(0, "127.0.0.1"), "listening");
    return link;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Lets so many more bytes of answers pass. Resolves when they have. */
  stallAfter(bytes: number): Promise<void> {
    this.#bytesLeft = bytes;
    for (const far of this.#stalled) far.resume();
    this.#stalled.clear();
    return new Promise((resolve) => (this.#onStall = resolve));
  }

  [Symbol.dispose](): void {
    this.#server.close();
  }

  #pass(bytes: Buffer, { far, near }: Record<"far" | "near", Socket>): void {
    near.write(bytes);
    this.#bytesLeft -= bytes.length;
    if (this.#bytesLeft > 0) return;
    this.#stalled.add(far.pause());
    this.#onStall();
  }
}
