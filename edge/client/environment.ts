// Everything that the client takes from its surroundings: fetch, clock, timers, random. The only file that touches them.
//
// Promise: all of it is of the web platform, the same on Bun, Deno, Node 20, Workers and in browsers; nothing runs when
// the module is loaded (Workers forbid timers and random outside of a request).

/** The part of fetch that the client uses: an absolute URL and plain options. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

export interface Environment {
  readonly fetch: Fetch;
  /** Monotonic clock, ms. */
  monotonic(): number;
  /** In [0, 1), for jitter. */
  random(): number;
  /** Fresh cryptographic bytes. */
  randomBytes(length: number): Uint8Array;
  /** Calls fn once after delayMs; the returned function cancels it. */
  setTimer(delayMs: number, fn: () => void): () => void;
  /** Calls fn when the running piece of code is over. */
  defer(fn: () => void): void;
}

export const defaultEnvironment: Environment = {
  // Not `fetch` itself: called as a method of another object, browsers and Workers refuse it.
  fetch: (url, init) => fetch(url, directly(url, init)),
  monotonic: () => performance.now(),
  random: () => Math.random(),
  randomBytes: (length) => crypto.getRandomValues(new Uint8Array(length)),
  setTimer(delayMs, fn) {
    // A longer delay, Infinity too, would fire at once.
    const handle = setTimeout(fn, Math.min(delayMs, 2 ** 31 - 1));
    return () => clearTimeout(handle);
  },
  defer: (fn) => queueMicrotask(fn),
};

/** ms since the Unix epoch. */
export const wallClock = (): number => Date.now();

export async function signEd25519(pkcs8: Uint8Array, data: Uint8Array): Promise<Uint8Array> {
  const key = await crypto.subtle.importKey("pkcs8", pkcs8.slice(), "Ed25519", false, ["sign"]);
  return new Uint8Array(await crypto.subtle.sign("Ed25519", key, data.slice()));
}

/** HMAC-SHA256, compared in constant time. */
export async function verifiesHmac(
  secret: Uint8Array,
  signature: Uint8Array,
  data: Uint8Array,
): Promise<boolean> {
  const hmac = { name: "HMAC", hash: "SHA-256" };
  const key = await crypto.subtle.importKey("raw", secret.slice(), hmac, false, ["verify"]);
  return await crypto.subtle.verify("HMAC", key, signature.slice(), data as BufferSource);
}

/** Bun sends even requests to this very machine to the proxy that HTTP_PROXY names; curl, Go and Node do not. */
export function directly(url: string, init: RequestInit): RequestInit {
  const isHere = /^https?:\/\/(?:localhost|127\.[\d.]+|\[::1\])(?=[:/]|$)/i.test(url);
  return isHere ? ({ ...init, proxy: false } as RequestInit) : init;
}

/** Resolves after delayMs, or rejects with the signal's reason as soon as it aborts. */
export function pause(
  environment: Environment,
  delayMs: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) throw signal.reason;
    const aborted = (): void => {
      cancel();
      reject(signal?.reason as Error);
    };
    const cancel = environment.setTimer(delayMs, () => {
      signal?.removeEventListener("abort", aborted);
      resolve();
    });
    signal?.addEventListener("abort", aborted, { once: true });
  });
}
