/** The entry point of a worker process of pool.ts. */
import { prepare, runSeed } from "./run-seed.ts";
import { serve } from "./serve-seeds.ts";

const { SIMULATION_MUTATION, SIMULATION_MUTATION_LOADED } = process.env;
if (SIMULATION_MUTATION !== undefined && SIMULATION_MUTATION_LOADED !== "yes") {
  console.error(`${SIMULATION_MUTATION}: the simulation does not load its file`);
  process.exit(3);
}

serve(runSeed, prepare());
