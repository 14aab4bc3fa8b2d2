/** This node's membership of the Kafka consumer group. `Member` and `commits/hand-over.ts` change it. */

export class Group {
  /** "away": a draining node is out of the group, but may have to join again to commit (R22). */
  standing: "out" | "joining" | "in" | "leaving" | "away" = "out";
  /** A rebalance is under way. Until the next assignment, no task is started or claimed (R14). */
  barrier = false;
  generation = -1; // Kafka's number of the rebalance; -1 before the first assignment
  /**
   * The leader's epoch when the last join began. If the epoch has risen since, the commits that this node read at the
   * join may be out of date.
   */
  joinEpoch = 0;
  /** Rises with each assignment. Batches and verdicts that belong to an earlier assignment are ignored. */
  ownership = 0;
  /** False if it is certain that no other node would work on this node's partitions. */
  othersMayWork = false;
  /** All nodes drain, this one leads, and another has not finished. That one may have left tasks for it to commit. */
  commitsForOthers = false;
  /** A draining (stopping) node reads the records that its last commit needs. It starts nothing. */
  readsToCommit = false;
  /** After it has left, the node is "away" instead of "out". */
  #mayComeBack = false;

  get isMember(): boolean {
    return this.standing === "joining" || this.standing === "in";
  }

  join(epoch: number): void {
    this.standing = "joining";
    this.joinEpoch = epoch;
  }

  /** A draining node that has left joins again, only to commit the tasks that have ended since. */
  comeBack(epoch: number): void {
    this.readsToCommit = true;
    this.join(epoch);
  }

  /** A draining node that is still in the group fetches again, only for its last commit. */
  readAgain(): void {
    this.readsToCommit = true;
  }

  setMayComeBack(may: boolean): void {
    this.#mayComeBack = may;
    if (!may && this.standing === "away") this.standing = "out";
  }

  setOthersMayWork(mayWork: boolean): void {
    this.othersMayWork = mayWork;
  }

  setCommitsForOthers(commits: boolean): void {
    this.commitsForOthers = commits;
  }

  /** Kafka has begun a rebalance. `epoch`: the term of the cell's leader. */
  rebalance(epoch: number): void {
    this.barrier = true;
    this.joinEpoch = epoch;
  }

  /** A refused commit means that the group has rebalanced. No task may start until the next join (rule C1). */
  commitRefused(): void {
    this.barrier = true;
  }

  assigned(generation: number): void {
    this.standing = "in";
    this.barrier = false;
    this.generation = generation;
    this.ownership++;
  }

  leave(): void {
    this.standing = "leaving";
  }

  left(): void {
    this.standing = this.#mayComeBack ? "away" : "out";
    this.barrier = false;
  }
}
