import { readFileSync } from "node:fs";
import { join } from "node:path";

/** Returns the text of a file in examples/recipes. */
export function recipe(name: string): string {
  return readFileSync(join(import.meta.dir, "../../../examples/recipes", name), "utf8");
}
