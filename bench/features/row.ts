/** What a row of the table is. Its figure is a cost: less is better. */
import type { CoordinatorKind } from "../harness/options.ts";
import type { Kind } from "./driver.ts";
import type { Figure, Trial } from "./trial.ts";
import type { Feature } from "./work.ts";

export interface Row {
  readonly name: string;
  /** What the figure is. Its unit is ms, unless the text names another. */
  readonly text: string;
  /** Those that have the feature. */
  readonly peers: readonly Kind[];
  /** The topic that it needs besides "plain". */
  readonly feature?: Feature;
  /** Where it differs from the options of the command. */
  readonly setting?: {
    readonly workers?: number;
    readonly coordinator?: CoordinatorKind;
    readonly isDistant?: boolean;
    /** Keeps its workers apart from those of rows without this name. */
    readonly apart?: string;
  };
  /** How long the workers are left alone before the first round. */
  readonly restMs?: number;
  /** Tasks still run when it is over, so their runs cannot be counted. */
  readonly leavesBacklog?: boolean;
  /** The geometric mean keeps its rows, so that it compares between releases. Later rows stand outside it. */
  readonly isOutsideMean?: boolean;
  /** Measures one round. */
  readonly measure: (trial: Trial) => Promise<Figure>;
}

export const ALL_PEERS: readonly Kind[] = ["bullmq", "graphile", "kafkajs"];

export function row(name: string, text: string, peers: readonly Kind[], measure: Row["measure"]): Row {
  return { name, text, peers, measure };
}
