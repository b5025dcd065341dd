// Makes the plan of a statement that changes the catalogue.

import type { CatalogueChange, PersistentQuery, Source } from "../catalogue.ts";
import type { ChangePlan } from "../plan.ts";

export function change(
  message: string,
  parts: Partial<Omit<ChangePlan, "kind" | "message">> = {},
): ChangePlan {
  return {
    kind: "change",
    message,
    changes: [],
    createTopics: [],
    registerSchemas: [],
    deleteTopics: [],
    ...parts,
  };
}

export const putSource = (value: Source): CatalogueChange => ({
  of: "sources",
  name: value.name,
  value,
});

export const putQuery = (value: PersistentQuery): CatalogueChange => ({
  of: "queries",
  name: value.id,
  value,
});

/** "Stream", "Table" or "View", to begin a sentence with. */
export const titleOf = (kind: Source["kind"]): string => kind[0].toUpperCase() + kind.slice(1);
