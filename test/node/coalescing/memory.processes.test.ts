import { expect, test } from "bun:test";
import { join } from "node:path";

test("a million keys that gather, fail and run add at most 40 MB [long]", async () => {
  const bytes = Number(await Bun.$`${process.execPath} ${join(import.meta.dir, "million-keys.ts")}`.text());
  expect(bytes).toBeWithin(5_000_000, 40_000_000);
});
