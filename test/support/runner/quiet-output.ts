/**
 * Shortens the output of `bun test`: it counts the lines of passed tests, and holds all other lines back until
 * something fails. It drops none of those, because with `--parallel` a test's error can come before the result of the
 * test before it.
 */
export class QuietOutput {
  passed = 0;
  failed = 0;
  readonly #print: (line: string) => void;
  readonly #held: string[] = [];
  /** The line that names the current file, until a line of that file is kept. */
  #heading: string | null = null;
  #isInSummary = false;

  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  take(line: string): void {
    // Bun's summary repeats the lines of the failed tests.
    this.#isInSummary ||= /^\d+ tests? failed:$/.test(line);
    if (line.startsWith("(pass)")) this.passed++;
    else if (/^\S+\.test\.ts:$/.test(line)) this.#heading = line;
    else if (line.startsWith("(fail)")) {
      if (this.#isInSummary) return;
      this.failed++;
      this.#hold(line);
      this.flush();
    } else if (!/^$|^\(skip\)|^::endgroup::|^bun test v/.test(line)) this.#hold(line);
  }

  /** Prints the lines that are held back. */
  flush(): void {
    for (const line of this.#held.splice(0)) this.#print(line);
  }

  #hold(line: string): void {
    if (this.#heading !== null) this.#held.push(this.#heading);
    this.#heading = null;
    this.#held.push(line);
  }
}
