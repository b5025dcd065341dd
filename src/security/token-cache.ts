// Tokens that were verified, by their text: a signature costs a hundred times more than a look-up.
//
// Promise: bounded in number and size; what has expired or was revoked is never given.

import type { Credential } from "../authorize.ts";
import { ownText } from "../bytes/unicode.ts";

const tokensMax = 100_000;
const charsMax = 32 * 1_048_576;
const sweepMs = 60_000;

export class TokenCache {
  /** The oldest first. */
  readonly #known = new Map<string, Credential>();
  #chars = 0;
  #sweptAt = 0;

  get(text: string, now: number): Credential | undefined {
    const known = this.#known.get(text);
    if (known === undefined || (now < known.expiresAt && !known.isRevoked())) return known;
    this.#remove(text);
    return undefined;
  }

  add(text: string, credential: Credential, now: number): void {
    if (this.#known.has(text)) return;
    if (this.#fill >= 1 || now - this.#sweptAt > sweepMs) this.#sweep(now);
    this.#known.set(ownText(text), credential);
    this.#chars += text.length;
  }

  get #fill(): number {
    return Math.max(this.#known.size / tokensMax, this.#chars / charsMax);
  }

  #sweep(now: number): void {
    this.#sweptAt = now;
    for (const [text, { expiresAt }] of this.#known)
      if (expiresAt <= now || this.#fill > 0.9) this.#remove(text);
  }

  #remove(text: string): void {
    this.#known.delete(text);
    this.#chars -= text.length;
  }
}
