/**
 * Puts the change in SIMULATION_MUTATION into the product. A worker of the simulation preloads this module. It must not
 * import the list of bugs: that loads files of the product before they can be changed.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileWith } from "./sources.ts";

const ROOT = join(import.meta.dir, "../../../..");

const { find, replace } = JSON.parse(process.env.SIMULATION_MUTATION!) as { find: string; replace: string };
const path = join(ROOT, fileWith(find));
const contents = readFileSync(path, "utf8").split(find).join(replace);
Bun.plugin({
  name: "mutation",
  setup(build) {
    build.onLoad({ filter: new RegExp(`${path.replace(/[.*+?^${}()|[\]\\]/g, "\\$&")}$`) }, () => {
      process.env.SIMULATION_MUTATION_LOADED = "yes";
      return { contents, loader: "ts" };
    });
  },
});
