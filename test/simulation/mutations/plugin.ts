/** Puts the bug that SIMULATION_MUTATION names into the product. A worker of the simulation preloads this module. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { seededBugs } from "./list.ts";
import { fileWith } from "./sources.ts";

const ROOT = join(import.meta.dir, "..", "..", "..");

const bug = seededBugs.find(({ id }) => id === process.env.SIMULATION_MUTATION);
if (bug === undefined) throw new Error("SIMULATION_MUTATION names no bug of the list");
const { find, replace } = bug;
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
