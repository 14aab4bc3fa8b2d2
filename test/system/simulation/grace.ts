/** Gives a simulated node its isolation graces (R12). No option sets the short one. */
import { nodeConfig } from "../../../src/config/node-config.ts";
import { KAFKA_OUTAGE_MS, type NodeConfig } from "../../../src/config/option-table.ts";
import type { DerivedConfig } from "../../../src/config/relations.ts";
import type { SimulationSettings } from "./observer.ts";
import { aloneGraceOf, DEFAULTS } from "./swarm.ts";

/** With the default times, the product derives both graces itself. */
export function configWithGrace(settings: SimulationSettings, name: string, given: Partial<NodeConfig>): DerivedConfig {
  if (settings.aloneGraceMs === undefined || settings.givenGrace?.includes(name) === true) return nodeConfig(given);
  const { isolationGraceMs, ...others } = given;
  if (isolationGraceMs === DEFAULTS.isolationGraceMs + KAFKA_OUTAGE_MS) return nodeConfig(others);
  const aloneGraceMs = aloneGraceOf(settings, name);
  return { ...nodeConfig(given), ...(aloneGraceMs !== undefined && { aloneGraceMs }) };
}
