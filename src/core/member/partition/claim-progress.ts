/** How the claims of one partition have fared. */
export class ClaimProgress {
  /** The offset after the highest task that was claimed. */
  through = 0;
  /** Nearly all tasks of the last claim were in doubt, so probably all tasks of this partition come a second time. */
  repeats = false;
  /** The leader's table is full: this node claims nothing before this time. */
  fullUntil = 0;

  sent(end: number): void {
    if (end > this.through) this.through = end;
  }

  answered(inDoubt: number, count: number): void {
    this.repeats = inDoubt > 0.9 * count;
  }

  holdUntil(at: number): void {
    this.fullUntil = at;
  }
}
