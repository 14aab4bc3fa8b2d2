/**
 * Tracks "zombies": runs whose process was stopped past its isolation deadline. Nothing can end a handler in a stopped
 * process, so such a run may overlap with another run of the task (G2). Many checkers exempt these runs.
 */
import type { HistoryEvent } from "../history.ts";
import type { Observer, Run } from "../observer.ts";
import { shared, Tracker } from "./checker.ts";
import { provenLeasesOf } from "./proven-leases.ts";

class Zombies extends Tracker implements Observer {
  readonly #leases = provenLeasesOf(this.world);
  readonly #stopped = new Map<number, number>();
  readonly #frozen = new Map<number, number>(); // for each process that died while it was stopped: when it was stopped
  readonly #runs = new Set<number>();

  has(run: number): boolean {
    return this.#runs.has(run);
  }

  /** Whether the run's process is stopped now. Whether the run is a zombie is known only when the process continues. */
  isStopped({ pid }: Run): boolean {
    return this.#stopped.has(pid);
  }

  lastActedAt(run: Run): number {
    return Math.min(run.endedAt, this.#frozen.get(run.pid) ?? Infinity);
  }

  onHistory(event: HistoryEvent): void {
    if (event.type === "fault" && event.kind === "stop-before-handler") {
      const pid = this.world.nodes.get(event.node)?.process.pid;
      if (pid !== undefined) this.#stopped.set(pid, event.at);
    } else if (event.type === "process" && event.what === "stopped") this.#stopped.set(event.pid, event.at);
    else if (event.type === "process" && event.what === "continued") this.#continued(event.node, event.pid);
    else if (event.type === "process" && this.#stopped.has(event.pid) && event.what !== "started")
      this.#frozen.set(event.pid, this.#stopped.get(event.pid)!);
    // Tasks of the same batch may start at the moment of the stop. A later start shows that the process goes on.
    else if (event.type === "handler-start" && event.at > (this.#stopped.get(event.pid) ?? Infinity))
      this.#continued(event.node, event.pid);
    // So does an end. A batch has no further start.
    else if (event.type === "handler-end" && event.outcome !== "died") {
      const { node, pid } = this.world.runs[event.run - 1]!;
      if (event.at > (this.#stopped.get(pid) ?? Infinity)) this.#continued(node, pid);
    }
  }

  #continued(name: string, pid: number): void {
    const since = this.#stopped.get(pid);
    if (since === undefined) return;
    this.#stopped.delete(pid);
    const node = this.world.nodes.get(name);
    if (node === undefined || node.process.pid !== pid || node.core === null) return;
    if (!this.#leases.isIsolated(node)) return;
    for (const run of this.world.runs) if (run.pid === pid && run.endedAt > since) this.#runs.add(run.number);
  }
}

export const zombiesOf = shared((world) => new Zombies(world));
