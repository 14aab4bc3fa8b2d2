/** The context that `App` provides to all views: the latest overview of the cell, and what the user may do. */
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Access } from "../api/access.ts";
import type { Overview } from "../api/overview.ts";
import type { EndedAction, Proposal } from "./proposal.ts";

/** A reader is offered no actions. */
export interface Cell extends Access {
  readonly overview: Overview;
  /** The time by the node's clock, so that ages are correct even if the browser's clock is wrong. */
  readonly nowMs: number;
  /** False while the node does not respond. `overview` is then the last one received. */
  readonly isLive: boolean;
  readonly seesPayloads: boolean;
  /** How many actions of this page have ended. Views fetch their data again when it changes. */
  readonly actionsEnded: number;
  /** Those actions, the oldest first. */
  readonly endedActions: readonly EndedAction[];
  /** Opens the dialog that asks for a confirmation. */
  readonly propose: (proposal: Proposal) => void;
}

export const CellContext = createContext<Cell | null>(null);

export function useCell(): Cell {
  return useContext(CellContext)!;
}

/** Returns whether a topic's tasks are calls of `onFailed`. Their success must not look like that of the failed task. */
export function useHasCalls(): (topic: string) => boolean {
  const { topics } = useCell().overview;
  return (topic) => topics.some((each) => each.topic === topic && each.failuresOf !== undefined);
}
