/** Shows the progress of a slow command on standard error. */
import { TERMINAL_COLUMNS } from "../../admin/text/layout.ts";
import { escapeText } from "../../util/escape.ts";
import type { CliContext } from "../command.ts";

const PLAIN_EVERY_MS = 2_000;

/**
 * On a terminal, one line is redrawn, and disposing erases it. A pipe gets a line every two seconds, and none before.
 */
export class ProgressLine implements Disposable {
  readonly #context: Pick<CliContext, "err" | "live">;
  #plainAt = performance.now();
  #isShown = false;

  constructor(context: Pick<CliContext, "err" | "live">) {
    this.#context = context;
  }

  show(text: string): void {
    const { err, live } = this.#context;
    if (live) {
      // A line that wraps could not be written over.
      const width = (process.stderr.columns || TERMINAL_COLUMNS) - 1;
      err(`\r${escapeText(text).slice(0, width).toWellFormed()}\u001b[K`);
      this.#isShown = true;
    } else if (text !== "" && performance.now() - this.#plainAt >= PLAIN_EVERY_MS) {
      this.#plainAt = performance.now();
      err(`${escapeText(text)}\n`);
    }
  }

  erase(): void {
    if (this.#isShown) this.#context.err("\r\u001b[K");
    this.#isShown = false;
  }

  [Symbol.dispose](): void {
    this.erase();
  }
}
