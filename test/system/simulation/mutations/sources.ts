import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Glob } from "bun";

const ROOT = join(import.meta.dir, "../../../..");
let sources: ReadonlyMap<string, string> | null = null;

function read(): ReadonlyMap<string, string> {
  const paths = ["src/**/*.ts", "native-ish/**/*.ts"].flatMap((pattern) => [...new Glob(pattern).scanSync(ROOT)]);
  return new Map(paths.map((path) => [path, readFileSync(join(ROOT, path), "utf8")]));
}

export function fileWith(find: string): string {
  sources ??= read();
  const places = [...sources].flatMap(([path, text]) =>
    Array.from({ length: text.split(find).length - 1 }, () => path),
  );
  const [path, ...more] = places;
  if (path === undefined || more.length > 0) {
    throw new Error(
      `expected ${JSON.stringify(find)} once in the sources, found it ${places.length} times: ${places.join(", ")}`,
    );
  }
  return path;
}
