/**
 * Runs the code blocks of docs/tasks as they are printed. A test supplies only what the reader would: for example,
 * `run(example("delayed", "runAt:"), { client: cell })` runs the block of delayed.md that has `runAt:`, on a test cell.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { importIn, temporaryProject } from "../../../support/project.ts";

export const GUIDES = join(import.meta.dir, "../../../../docs/tasks");

/** The reader's own names. They replace a block's imports from the reader's files, such as `./shop.ts`. */
type Names = Readonly<Record<string, unknown>>;
// oxlint-disable-next-line typescript/no-explicit-any -- as the result of `import`
type Exports = any;

const OWN_IMPORT = /^import [^;]*"\.\/[^"]+";$/gm;
/** `const a =`, `const a: A =` and `const { a, b } =`, at the top level. */
const VARIABLE = /^(?:const|let) (\w+|\{[\w, ]+\})[ :]/gm;
const FUNCTION = /^(?:async )?function (\w+)/gm;

/** Modules find their names here, by their number. */
const given: Names[] = [];
const GIVEN = `vouchGuides${crypto.randomUUID().replaceAll("-", "")}`;
Object.defineProperty(globalThis, GIVEN, { value: given });
/** It is removed when the process ends. */
let project: ReturnType<typeof temporaryProject> | undefined;

/** Returns the code blocks of a page, in any language. */
export function examplesOf(page: string): string[] {
  const text = readFileSync(join(GUIDES, `${page}.md`), "utf8");
  return [...text.matchAll(/^```\w*\n([\s\S]*?)^```$/gm)].map((match) => match[1]!);
}

/** Returns the page's only block that has these words. Pass literals: coverage.test.ts searches for the calls. */
export function example(page: string, words: string): string {
  const found = examplesOf(page).filter((code) => code.includes(words));
  if (found.length !== 1) throw new Error(`expected one block with "${words}" in ${page}.md, got ${found.length}`);
  return found[0]!;
}

/** Runs a block as a new module. Returns its exports, and its variables and functions of the top level. */
export async function run(code: string, names: Names = {}): Promise<Exports> {
  const number = given.push(names) - 1;
  const declared = [...code.matchAll(VARIABLE), ...code.matchAll(FUNCTION)].flatMap(([, text]) => text!.match(/\w+/g)!);
  const module = [
    `const { ${Object.keys(names).join()} } = globalThis.${GIVEN}[${number}];`,
    code.replace(OWN_IMPORT, ""),
    `export { ${declared.join()} };`,
  ];
  project ??= temporaryProject("vouch-guides");
  return importIn(await project, `example-${number}.ts`, module.join("\n"));
}

/** Runs a block that shows only some keys of a definition, such as `retry: { attempts: 5 },`, and returns them. */
export async function keysOf(code: string, names: Names = {}): Promise<Exports> {
  return (await run(`export default {\n${code}};`, names)).default;
}
