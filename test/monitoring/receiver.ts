// A webhook that keeps what it is sent.

export interface Notification {
  readonly text?: string;
  readonly groupKey: string;
  readonly status: string;
  readonly alerts: readonly {
    readonly status: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly annotations: Readonly<Record<string, string>>;
  }[];
}

export class Receiver implements Disposable {
  readonly calls: Notification[] = [];
  readonly #server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: async (request) => {
      this.calls.push((await request.json()) as Notification);
      return new Response("ok");
    },
  });

  get url(): string {
    return `http://127.0.0.1:${this.#server.port}/hook`;
  }

  /** One text a call: "firing RivuletNodeDown". */
  get heard(): readonly string[] {
    return this.calls.map(({ alerts }) =>
      alerts.map(({ status, labels }) => `${status} ${labels["alertname"]}`).join(", "),
    );
  }

  [Symbol.dispose](): void {
    void this.#server.stop(true);
  }
}
