// A visit to the console in Chromium, with its content policy on.
//
// Promise: a visit fails at its end if the page threw, broke its policy, opened an alert or asked another host. Nothing
// sleeps: each check waits for its condition.

import axe from "axe-core";
import { expect } from "bun:test";
import { chromium, type Browser, type BrowserContextOptions, type Page } from "playwright-core";

export const chromiumPath =
  process.env["CHROMIUM"] ??
  Bun.which("chromium") ??
  Bun.which("chromium-browser") ??
  Bun.which("google-chrome");

const patienceMs = 60_000;
export const desktop = { width: 1280, height: 800 };
export const phone = { width: 390, height: 844 };

let browser: Promise<Browser> | undefined;

export async function closeBrowser(): Promise<void> {
  await (await browser)?.close();
}

/** `path`: below /console/. */
export async function visit(
  node: { readonly url: string },
  path: string,
  options: BrowserContextOptions = {},
): Promise<Visit> {
  browser ??= chromium.launch({ executablePath: chromiumPath!, args: ["--disable-gpu"] });
  const context = await (
    await browser
  ).newContext({
    baseURL: `${node.url}/console/`,
    viewport: desktop,
    // Not UTC, so that local time taken for UTC shows.
    timezoneId: "Asia/Kolkata",
    reducedMotion: "reduce",
    permissions: ["clipboard-read", "clipboard-write"],
    ...options,
  });
  context.setDefaultTimeout(patienceMs);
  const made = new Visit(await context.newPage());
  const jitterMs = Number(process.env["JITTER_MS"] ?? 0);
  if (jitterMs > 0)
    await context.route(/\/v1\//, (route) =>
      Bun.sleep(Math.random() * jitterMs).then(() => route.continue()),
    );
  await made.page.goto(path);
  return made;
}

export class Visit implements AsyncDisposable {
  readonly page: Page;
  /** The one other site that the browser may be sent to. */
  alsoAsks: string | null = null;
  readonly #complaints: string[] = [];

  constructor(page: Page) {
    this.page = page;
    const complain = (text: string): void => {
      console.error(text);
      this.#complaints.push(text);
    };
    page.on("pageerror", (error) => complain(error.stack ?? error.message));
    page.on("dialog", (dialog) => complain(`alert: ${dialog.message()}`));
    page.on("console", (message) => {
      // The browser logs each refusal of the API, which the page shows.
      const isRefusal =
        message.text().startsWith("Failed to load resource") &&
        /\/v1\/|\/compat\/|\/livez/.test(message.location().url);
      const text = `${message.text()} ${message.location().url}`;
      // It may ask for the icon at any change of address, also of a node that a test has killed.
      if (!isRefusal && !/ERR_(CONNECTION|EMPTY|SOCKET)_\w+ \S+\/icon-\w+\.svg$/.test(text))
        complain(text);
    });
    page.on("request", (request) => {
      if (new URL(request.url()).origin === this.alsoAsks) return;
      if (!request.url().startsWith("http://127.0.0.1:")) complain(`asked ${request.url()}`);
    });
  }

  /** Path below /console/, and query. */
  get address(): string {
    return this.page.url().split("/console/")[1];
  }

  /** The first button or link of that name; of the dialog, where one is open. */
  async click(name: string | RegExp): Promise<void> {
    const within = this.page.locator("dialog[open], body:not(:has(dialog[open]))");
    const named = { name, exact: true };
    await within.getByRole("button", named).or(within.getByRole("link", named)).first().click();
  }

  /** Fields by their labels; a choice takes the text of an option. */
  async enter(fields: Readonly<Record<string, string>>): Promise<void> {
    for (const [label, value] of Object.entries(fields)) {
      const field = this.page
        .getByLabel(label, { exact: true })
        .and(this.page.locator("input, select, textarea"))
        .last();
      if (await field.evaluate(({ tagName }) => tagName === "SELECT"))
        await field.selectOption({ label: value });
      else await field.fill(value);
    }
  }

  /** Text of each element that matches. */
  async texts(selector: string): Promise<string[]> {
    return (await this.page.locator(selector).allTextContents()).map((text) => text.trim());
  }

  /** Waits until the elements hold the text, or are exactly the list of texts. */
  sees(selector: string, wanted: string | RegExp | readonly string[]): Promise<void> {
    return eventually(async () => {
      const texts = await this.texts(selector);
      if (Array.isArray(wanted)) expect(texts, selector).toEqual(wanted);
      else expect(texts.join("\n"), selector).toMatch(wanted as string | RegExp);
    });
  }

  /** What a button puts on the clipboard. */
  async copied(name: string): Promise<string> {
    await this.click(name);
    return await this.page.evaluate(() => navigator.clipboard.readText());
  }

  /** axe finds nothing in light, nor in dark at a phone's width; and nothing is wider than the window. */
  async isAccessible(name: string): Promise<void> {
    const { page } = this;
    const screens = process.env["SCREENS"];
    if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
    const looks = [
      ["phone", "dark", phone],
      ["dark", "dark", desktop],
      ["light", "light", desktop],
    ] as const;
    for (const [look, colorScheme, size] of looks) {
      if (look === "dark" && screens === undefined) continue;
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize(size);
      if (screens !== undefined) await page.screenshot({ path: `${screens}/${name}-${look}.png` });
      expect(await page.evaluate(findFaults), `${name}, ${look}`).toEqual([]);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const complaints = [...this.#complaints];
    await this.page.context().close();
    expect(complaints).toEqual([]);
  }
}

/** Runs in the page. */
async function findFaults(): Promise<string[]> {
  // What measures itself has the window's new size only after a frame.
  await document.fonts.ready;
  for (let frame = 0; frame < 2; frame += 1) await new Promise(requestAnimationFrame);
  const { violations } = await (window as unknown as { axe: typeof axe }).axe.run(
    // The rest are of the same kind, and take seconds.
    { exclude: [".window .record:nth-child(n + 9)", "tbody tr:nth-child(n + 9)"] },
    { resultTypes: ["violations"], preload: false },
  );
  const wide = [...document.querySelectorAll("html, .page, dialog, .card")].filter(
    (box) => box.scrollWidth > box.clientWidth,
  );
  return [
    ...violations.map(({ id, nodes: [node] }) => `${id}: ${node.html} ${node.failureSummary}`),
    ...wide.map((box) => `too wide: ${box.tagName} ${box.className}`),
  ];
}

/** Until the check passes; at last with its own failure. */
export async function eventually(check: () => unknown): Promise<void> {
  for (const end = Date.now() + patienceMs; ; await Bun.sleep(40)) {
    try {
      return void (await check());
    } catch (thrown) {
      if (Date.now() > end) throw thrown;
    }
  }
}

/** The JSON of an answer that must be a success. `line`: "POST /v1/topics". */
export async function ask<T>(
  node: { readonly url: string },
  line: string,
  body?: unknown,
): Promise<T> {
  const [method, path] = line.split(" ");
  const headers = { "content-type": "application/json" };
  const answer = await fetch(node.url + path, { method, headers, body: JSON.stringify(body) });
  if (!answer.ok) throw new Error(`${line}: ${await answer.text()}`);
  return (await answer.json()) as T;
}
