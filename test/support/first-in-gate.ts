import { test } from "bun:test";

/** Like `test.each`, for a table of costly forms of one kind. The gate runs the first row, and `test:long` the others. */
export const firstInGate = ((rows: readonly unknown[]) =>
  (title: string, ...rest: [body: () => unknown, timeoutMs?: number]) => {
    test.each(rows.slice(0, 1))(title, ...rest);
    test.each(rows.slice(1))(`${title} [long]`, ...rest);
  }) as unknown as typeof test.each;
