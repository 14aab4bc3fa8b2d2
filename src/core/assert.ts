/** The core found a state that must never occur. The node stops, because going on could run a task twice. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
}

/** For what is checked once per batch or turn. Code that runs for each task tests and throws by itself. */
export function assert(holds: boolean, invariant: string): void {
  if (!holds) throw new AssertionError(`expected that ${invariant}`);
}
