// The shop's database. It knows nothing of Rivulet or of search: triggers note each change in the transaction that makes it.

import { Database } from "bun:sqlite";

/** A row of product_changes. Without a title, the product was deleted. */
export interface Change {
  readonly id: number;
  readonly title: string | null;
}

export function openShop(file: string): Database {
  const shop = new Database(file);
  shop.run(`
    PRAGMA journal_mode = WAL;
    CREATE TABLE products (id INTEGER PRIMARY KEY, title TEXT NOT NULL);
    CREATE TABLE product_changes (seq INTEGER PRIMARY KEY AUTOINCREMENT, id INTEGER, title TEXT);

    CREATE TRIGGER added AFTER INSERT ON products
      BEGIN INSERT INTO product_changes (id, title) VALUES (new.id, new.title); END;
    CREATE TRIGGER changed AFTER UPDATE ON products
      BEGIN INSERT INTO product_changes (id, title) VALUES (new.id, new.title); END;
    CREATE TRIGGER deleted AFTER DELETE ON products
      BEGIN INSERT INTO product_changes (id) VALUES (old.id); END;
  `);
  return shop;
}
