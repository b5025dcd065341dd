// Results of SQL for a person: a table when they are whole, and one that is drawn anew in its place while they are live.

import { cellText, ShownRows } from "../../edge/client/sql-rows.ts";
import type { HeadLine, SqlLine } from "../../edge/contract/sql-lines.ts";
import { plural } from "../plural.ts";
import { escapeCell, escapeControls, tableLines } from "./format.ts";
import type { Terminal } from "./terminal.ts";

/** Rows of a finite result that share their columns' widths. */
const pageRows = 1_000;
const liveRowsMax = 10_000;
/** Lines of the screen that a live table leaves to its head, its foot and the statement. */
const spareLines = 6;
const warningLinesMax = 4;

export class SqlScreen {
  readonly #terminal: Terminal;
  #head: HeadLine = { statement: "", columns: [] };
  #page: (readonly unknown[])[] = [];
  #hasTitles = false;
  /** Of a live result on a screen. */
  #live: ShownRows | null = null;
  #linesDrawn = 0;
  #warning = "";

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  async show(line: SqlLine): Promise<void> {
    if ("statement" in line) return this.#begin(line);
    if ("row" in line) {
      if (this.#live !== null) return this.#live.take(line);
      this.#page.push(line.deleted === true ? [...line.row, "(deleted)"] : line.row);
      if (this.#page.length < pageRows) return;
    }
    if ("cursor" in line && line.warning !== undefined) this.#warn(escapeCell(line.warning));
    await (this.#live === null ? this.#flush() : this.#draw(this.#live));
    if (!("done" in line)) return;
    this.#live = null;
    if (line.message !== undefined) this.#terminal.say(escapeControls(line.message));
    else this.#terminal.say(`(${plural(line.count, "row")})`);
  }

  #begin(head: HeadLine): void {
    if (head.from === "cursor") return;
    // The same query, which begins anew after a break.
    if (this.#live !== null) return void (this.#live = new ShownRows(liveRowsMax));
    [this.#head, this.#page, this.#hasTitles, this.#linesDrawn] = [head, [], false, 0];
    this.#warning = "";
    const isInPlace = head.live !== undefined && this.#terminal.screen() !== null;
    this.#live = isInPlace ? new ShownRows(liveRowsMax) : null;
    if (head.from === "earliest") this.#terminal.say("From the first record on. Ctrl-C ends it.");
    if (head.from === "latest")
      this.#terminal.say(
        "Only records from now on; for all, first SET 'auto.offset.reset' = 'earliest'; Ctrl-C ends it.",
      );
  }

  #warn(warning: string): void {
    if (this.#live === null) this.#terminal.say(warning);
    this.#warning = warning;
  }

  async #flush(): Promise<void> {
    if (this.#head.columns.length === 0 || (this.#hasTitles && this.#page.length === 0)) return;
    const lines = this.#table(this.#page.splice(0));
    await this.#terminal.out(`${lines.slice(this.#hasTitles ? 2 : 0).join("\n")}\n`);
    this.#hasTitles = true;
  }

  async #draw({ rows, isCut }: ShownRows): Promise<void> {
    const screen = this.#terminal.screen()!;
    const warning = wrapped(this.#warning, screen.columns).slice(0, warningLinesMax);
    const shown = rows.slice(-Math.max(1, screen.rows - spareLines - warning.length));
    const lines = this.#table(shown).map((line) => cut(line, screen.columns));
    if (shown.length < rows.length)
      lines.push(`(the last ${shown.length} of ${isCut ? "over " : ""}${rows.length} rows)`);
    lines.push(...warning);
    const back = this.#linesDrawn === 0 ? "" : `\x1b[${this.#linesDrawn}F`;
    this.#linesDrawn = lines.length;
    // Without wrapping, so that a row is one line however wide its characters are. Erased first: behind a full line,
    // that would take its last character.
    const text = lines.map((line) => `\x1b[K${line}\n`).join("");
    await this.#terminal.out(`${back}\x1b[?7l${text}\x1b[?7h\x1b[J`);
  }

  #table(rows: readonly (readonly unknown[])[]): string[] {
    const { columns } = this.#head;
    const titles = columns.map(({ name }) => escapeCell(name));
    const rule = titles.map((title) => "-".repeat(title.length));
    const cells = rows.map((row) =>
      row.map((cell, i) => escapeCell(cellText(cell, columns[i]?.type))),
    );
    return [...tableLines([titles, rule, ...cells])];
  }
}

/** Marked, or the first digits of a number would pass for all of it. */
const cut = (line: string, width: number): string =>
  line.length > width ? `${line.slice(0, width - 1)}…` : line;

const wrapped = (text: string, width: number): string[] =>
  text.match(new RegExp(`.{1,${width}}`, "gsu")) ?? [];
