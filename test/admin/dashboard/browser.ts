/** Starts Chromium for the dashboard's tests. Its tabs record script errors and forbidden requests. */
import axe from "axe-core";
import { type Browser, type BrowserContext, chromium, type Locator, type Page } from "playwright-core";
import { findChromium } from "../../../scripts/setup/programs.ts";

const WAIT_MS = 60_000;

export const WIDE = { width: 1_280, height: 720 };
export const NARROW = { width: 360, height: 720 };

export function openBrowser(flags: readonly string[] = []): Promise<Browser> {
  const executablePath = findChromium();
  if (executablePath === null) throw new Error("expected Chromium in PATH; `npm run setup` installs it");
  // The browser can reach nothing but loopback, whatever it or a page tries.
  const args = [
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--no-proxy-server",
    "--disable-gpu",
    ...flags,
  ];
  return chromium.launch({ executablePath, args, handleSIGINT: false, handleSIGTERM: false, handleSIGHUP: false });
}

export class Tab implements AsyncDisposable {
  readonly page: Page;
  /** Errors of scripts and of the console, which has the violations of the CSP, and requests to another origin. */
  readonly faults: string[] = [];
  /** The requests that the browser reports as failed. A test expects them when a node is dead or refuses. */
  readonly failedLoads: string[] = [];
  /** The bodies of the requests to `/actions`. */
  readonly actions: unknown[] = [];

  private constructor(page: Page) {
    this.page = page;
    page.setDefaultTimeout(WAIT_MS);
    page.on("pageerror", (error) => this.faults.push(String(error)));
    page.on("console", (message) => {
      if (message.type() !== "error") return;
      const text = `${message.text()} (${message.location().url})`;
      (text.startsWith("Failed to load resource") ? this.failedLoads : this.faults).push(text);
    });
    page.on("request", (request) => {
      if (request.isNavigationRequest()) return;
      if (new URL(request.url()).origin !== new URL(page.url()).origin) this.faults.push(`asked ${request.url()}`);
      if (new URL(request.url()).pathname.endsWith("/actions")) this.actions.push(request.postDataJSON());
    });
  }

  static async open(context: BrowserContext, url: string): Promise<Tab> {
    const tab = new Tab(await context.newPage());
    await tab.page.goto(url);
    return tab;
  }

  get dialog(): Locator {
    return this.page.getByRole("dialog");
  }

  /** Changes the view without loading the page again. */
  async go(view: string, query: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.page.goto(`${this.page.url().split("#")[0]}#/${view}?${new URLSearchParams(query).toString()}`);
  }

  /** Waits until the text is visible. A failure says what is visible instead. */
  async shows(text: string | RegExp, within: Locator = this.page.locator("body")): Promise<void> {
    try {
      await within.filter({ hasText: text, visible: true }).first().waitFor();
    } catch {
      throw new Error(`expected ${String(text)} at ${this.page.url()}, got:\n${await this.page.innerText("body")}`);
    }
  }

  async press(button: string | RegExp, within: Locator | Page = this.page): Promise<void> {
    await within.getByRole("button", { name: button, exact: true }).click();
  }

  async follow(link: string | RegExp): Promise<void> {
    await this.page.getByRole("link", { name: link }).first().click();
  }

  /** Confirms the dialog. The first one asks for a name. */
  async confirm(button: string): Promise<void> {
    await this.shows(button, this.dialog);
    const name = this.dialog.getByLabel("Your name");
    if (await name.isVisible()) await name.fill("Ada");
    await this.press(button, this.dialog);
  }

  /** With SCREENSHOTS=FOLDER, saves a wide and a narrow picture of the page. */
  async picture(name: string): Promise<void> {
    const folder = process.env["SCREENSHOTS"];
    if (folder === undefined) return;
    for (const size of [NARROW, WIDE]) {
      await this.page.setViewportSize(size);
      await this.page.screenshot({ path: `${folder}/${name}-${size.width}.png` });
    }
  }

  /** What axe finds in light and in dark, and what sticks out of a phone's screen. */
  async problems(): Promise<string[]> {
    const { page } = this;
    if (!(await page.evaluate<boolean>("'axe' in window"))) await page.evaluate(axe.source);
    const violations = (options: object): Promise<string[]> =>
      page.evaluate(`axe.run(${JSON.stringify({ preload: false, resultTypes: ["violations"], ...options })})
        .then(({ violations }) => violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => id + ": " + html)))`);
    const light = await violations({});
    await page.emulateMedia({ colorScheme: "dark" });
    await page.setViewportSize(NARROW);
    const dark = await violations({});
    const isTooWide = await page.evaluate<boolean>(
      "[document.documentElement, ...document.querySelectorAll('dialog')].some((box) => box.scrollWidth > box.clientWidth)",
    );
    const clipped = await page.evaluate<
      string[]
    >(`[...document.querySelectorAll("input[placeholder]")].filter((input) => {
      const { font, paddingLeft, paddingRight } = getComputedStyle(input);
      const { width } = Object.assign(new OffscreenCanvas(1, 1).getContext("2d"), { font }).measureText(input.placeholder);
      return input.checkVisibility() && width + parseFloat(paddingLeft) + parseFloat(paddingRight) > input.clientWidth;
    }).map(({ placeholder }) => "clipped on a phone: " + placeholder)`);
    await page.emulateMedia({ colorScheme: "light" });
    await page.setViewportSize(WIDE);
    return [
      ...light,
      ...clipped,
      ...dark.map((flaw) => `dark and narrow: ${flaw}`),
      ...(isTooWide ? ["too wide for a phone"] : []),
    ];
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.page.close();
  }
}
