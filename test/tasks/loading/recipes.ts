/** Makes task modules of the code in docs/tasks/payloads.md and examples/recipes/payloads. */
import { readdirSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { example } from "../../project/docs/guides/examples.ts";
import { recipe } from "../../project/docs/recipes.ts";
import { makeProject } from "../../support/project.ts";

export const ROOT = join(import.meta.dir, "../../..");

const FILES = readdirSync(join(ROOT, "examples/recipes/payloads")).filter((name) => !name.endsWith(".d.ts"));
export const RECIPES = [
  example("payloads", "export default"),
  ...FILES.sort().map((name) => recipe(`payloads/${name}`)),
];
export const SWITCH_OF_IDS = example("payloads", "source.lsn");

/** Returns the paths of the modules, and of their `shop.ts`. */
export async function writeRecipes(folder: string, registryUrl: string): Promise<{ modules: string[]; shop: string }> {
  const shop = join(folder, "shop.ts");
  await writeFile(
    shop,
    `export const registryUrl = "${registryUrl}";
     export const handled: [string, unknown][] = [];
     export const handle = async (reference: string, what: unknown) => void handled.push([reference, what]);`,
  );
  makeProject(folder);
  const modules = RECIPES.map((_, i) => join(folder, `recipe-${i}.ts`));
  for (const [i, code] of RECIPES.entries()) await writeFile(modules[i]!, code);
  return { modules, shop };
}
