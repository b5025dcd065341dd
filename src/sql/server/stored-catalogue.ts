// The catalogue as it lies in the log: each entry is the spec of a job, and those of queries have a task.
//
//   sources/ORDERS   types/ADDRESS   queries/CTAS_REVENUE_7
//
// Why not a topic of its own: a table and the query that fills it come and go in one write, so no crash can part them. And
// since no statement is ever run again, none can keep the others from starting.

import { createHash } from "node:crypto";
import { granted } from "../../errors.ts";
import { versionOf, type Jobs, type JobSpec, type NewJob, type Transient } from "../../jobs/job.ts";
import {
  changed,
  emptyCatalogue,
  type Catalogue,
  type CatalogueChange,
  type PersistentQuery,
} from "../catalogue.ts";
import { fail } from "../errors.ts";

export type Owner = Pick<Transient, "principal" | "narrowed" | "host" | "subject">;

const kind = "sql";

export const jobOfQuery = (id: string) => ({ kind, name: `queries/${id}`, task: 0 }) as const;

/** What stands for a source or a type in ACLs, as a topic's name. It also begins the names of its queries' own topics.
 *  A name that is too long or too odd for that ends in a hash, or the right to one name would be the right to others. */
export function aclNameOf(name: string): string {
  const lower = name.toLowerCase();
  if (/^[\w-]{1,70}$/.test(name)) return `sql.${lower}`;
  const hash = createHash("sha256").update(lower).digest("hex").slice(0, 20);
  return `sql.${lower.replaceAll(/[^\w-]/g, "-").slice(0, 50)}-${hash}`;
}

/** The Streams app that runs a query. The number tells it from every earlier query of that sink. */
export const appOf = ({ config, firstRevision }: JobSpec<PersistentQuery>): string =>
  `${aclNameOf(config.sink.name)}.${firstRevision}`;

/** One version of the catalogue; never changed. */
export class StoredCatalogue {
  readonly catalogue: Catalogue;
  /** No change that was committed has been planned with this number, or a higher one. */
  readonly sequence: number;
  readonly #jobs: Jobs;
  readonly #specs: readonly JobSpec[];

  /** With all that was committed before the call. Rejects with a Fault. */
  static async read(jobs: Jobs): Promise<StoredCatalogue> {
    return new StoredCatalogue(jobs, granted(await jobs.list(kind)));
  }

  private constructor(jobs: Jobs, stored: { specs: readonly JobSpec[]; offset: number }) {
    this.#jobs = jobs;
    this.#specs = stored.specs;
    this.sequence = stored.offset;
    const entries = stored.specs.map(({ name, config: value }) => {
      const slash = name.indexOf("/");
      return { of: name.slice(0, slash), name: name.slice(slash + 1), value } as CatalogueChange;
    });
    this.catalogue = changed(emptyCatalogue, entries);
  }

  /** Whether both have the same revisions of these entries, or lack them; without `named`, of all. */
  agreesWith(other: StoredCatalogue, named?: Record<"sources" | "types", string[]>): boolean {
    if (other === this) return true;
    const names = Object.entries(named ?? {}).flatMap(([of, all]) =>
      all.map((one) => `${of}/${one}`),
    );
    const wanted = named && new Set(names);
    const versionIn = (stored: StoredCatalogue): string =>
      versionOf(stored.#specs.filter(({ name }) => wanted?.has(name) ?? true));
    return versionIn(this) === versionIn(other);
  }

  get queries(): JobSpec<PersistentQuery>[] {
    return this.#specs.filter(({ tasks }) => tasks > 0) as JobSpec<PersistentQuery>[];
  }

  /** Throws SqlError. */
  query(id: string): JobSpec<PersistentQuery> {
    const found = this.queries.find(({ config }) => config.id.toUpperCase() === id.toUpperCase());
    return found ?? fail("unknown_source", `No query has the id ${id}: SHOW QUERIES lists them`);
  }

  /** All or nothing. null: somebody else has changed the catalogue since this version. Rejects with a Fault. */
  change(changes: readonly CatalogueChange[], owner: Owner): Promise<StoredCatalogue | null> {
    const put = changes.flatMap(({ of, name, value: config }): NewJob[] => {
      const tasks = of === "queries" ? 1 : 0;
      return config === null
        ? []
        : [{ ...owner, kind, name: `${of}/${name}`, config, tasks, target: "running" }];
    });
    const remove = changes.flatMap(({ of, name, value }) =>
      value === null ? [`${of}/${name}`] : [],
    );
    return this.write({ put, remove });
  }

  /** As change(), with whole specs. */
  async write(what: {
    put: readonly NewJob[];
    remove: readonly string[];
  }): Promise<StoredCatalogue | null> {
    const written = await this.#jobs.change(kind, { ...what, basis: this.#specs });
    if (!written.ok && written.code === "precondition_failed") return null;
    return new StoredCatalogue(this.#jobs, granted(written));
  }
}
