/**
 * Decides the replication factor and `min.insync.replicas` of every topic that Vouch creates, prints a command for, or
 * checks. Kafka's own defaults are 1 and 1 on any number of brokers, so one lost disk would lose tasks.
 */
import { TO_DO, VouchError } from "../../util/errors.ts";

/** With three replicas, a write can need two of them, and still succeed while one broker is away. */
export const REPLICAS_USUAL = 3;
export const MIN_IN_SYNC_USUAL = 2;

/** @param others the cluster's default, and the replicas of the topics that the records come from. null: not known */
export function replicasWanted(...others: readonly (number | null)[]): number {
  return Math.max(REPLICAS_USUAL, ...others.map((replicas) => replicas ?? 0));
}

/**
 * The fewest replicas with which a topic of a cell may be created. The journal shows what the cluster can give, so
 * fewer than that mean that a broker is missing just now, and the topic would stay weak for ever.
 * @param ofJournal null if the cell has no journal yet
 */
export function replicasRequired(ofJournal: number | null): number {
  return Math.min(ofJournal ?? 1, REPLICAS_USUAL);
}

/**
 * Stays below the replicas, so that one broker can be away. It is always set on the topic, because a broker before
 * Kafka 3.7 refuses every write if an inherited minimum exceeds the replicas.
 * @param others the minimums of the cluster, and of the topics that the records come from. null: not known
 */
export function minInSyncFor(replicas: number, ...others: readonly (number | null)[]): number {
  const highest = Math.max(MIN_IN_SYNC_USUAL, ...others.map((minimum) => minimum ?? 0));
  return Math.max(1, Math.min(highest, replicas - 1));
}

/** A topic was not created, because it would get fewer replicas than `replicasRequired`. */
export class TooFewReplicasError extends VouchError {
  /** The message without its advice. */
  readonly problem: string;

  constructor(problem: string, advice: string) {
    super("task-log", problem + TO_DO + advice);
    this.problem = problem;
  }
}
