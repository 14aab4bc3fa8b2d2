/**
 * What the partitions of `<topic>.later` are for. Tasks wait in partition 0, and all others are *due partitions*. For a
 * topic of 12 partitions, there are 14:
 *
 *     0        the tasks that wait
 *     1 to 12  the tasks that are due, those that move to an idle node, and reruns: so up to 12 nodes can run them
 *     13       the other decisions, such as cancels, so that they get through while tasks wait for slots
 */

/** A new `<topic>.later` has at least this many due partitions. */
export const DUE_PARTITIONS_MIN = 3;

/**
 * Returns over how many due partitions, from the first on, the due tasks are spread. The smallest `<topic>.later`
 * cannot spare its last partition, or one of three nodes would get no task.
 */
export function spreadOf(duePartitions: number): number {
  return duePartitions > DUE_PARTITIONS_MIN ? duePartitions - 1 : duePartitions;
}
