// A full-text index that follows a topic of changes. Here it is SQLite's FTS5, in memory.

import { Database } from "bun:sqlite";
import type { Client } from "rivulet/client";
import type { Change } from "./shop.ts";

export class SearchIndex {
  readonly #words = new Database(":memory:");
  /** Where it goes on. An index on a disk stores this with its documents. */
  #offset = 0;

  constructor() {
    this.#words.run("CREATE VIRTUAL TABLE products USING fts5 (title, tokenize = porter)");
  }

  /** Applies changes, and waits for them, until it has seen so many in all. */
  async follow(rivulet: Client, count: number): Promise<void> {
    for await (const record of rivulet.consume("product_changes", {
      from: { offset: this.#offset },
    })) {
      const { id, title } = record.json<Change>();
      this.#words.run("DELETE FROM products WHERE rowid = ?", [id]);
      if (title !== null)
        this.#words.run("INSERT INTO products (rowid, title) VALUES (?, ?)", [id, title]);
      this.#offset = record.offset + 1;
      if (this.#offset >= count) return;
    }
  }

  search(words: string): string[] {
    const query = "SELECT title FROM products WHERE products MATCH ? ORDER BY title";
    return this.#words
      .query<{ title: string }, [string]>(query)
      .all(words)
      .map(({ title }) => title);
  }
}
