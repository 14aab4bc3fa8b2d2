/** What a pause and a limit share: a change is stored in the coordinator, and polled until the nodes confirm it. */
import type { Coordinator } from "../../../../backends/coordinator/coordinator.ts";
import { ANYBODY } from "../../../../core/leader/quarantine/evicted.ts";
import { type Incarnation, nodeIdOf, toIncarnation } from "../../../../core/protocol/identity.ts";
import type { ActionProgress, ActionRequest } from "../../../../admin/api/actions.ts";
import { type Acks, confirmedBy } from "../../../pauses/acks.ts";
import type { PauseManager } from "../../../pauses/pause-manager.ts";
import { describeError, VouchError } from "../../../../util/errors.ts";
import { endsWithin } from "../../../../util/waiting.ts";
import type { NodeWith } from "../../node-handle.ts";
import type { DefinedLimits } from "../../../../admin/text/operator-limits.ts";

export interface ChangeOptions {
  readonly coordinator: Pick<Coordinator, "readPauses" | "changePauses" | "observe" | "readInSync">;
  /** Lets this node apply the change at once. Missing if the action does not run in a node. */
  readonly pauseManager?: Pick<PauseManager, "readNow">;
  /** Missing too if the action does not run in a node. */
  readonly topics?: DefinedLimits;
  readonly incarnation: Incarnation;
  readonly leaseMs: number;
  /** How long the nodes have to confirm. */
  readonly waitMs?: number;
  readonly now: () => number;
  readonly cellMs: () => number;
}

export interface ConfirmedChange {
  readonly progress: ChangeProgress;
  /** Stores the change if that is still needed, and looks at the confirmations. Returns the last line, or null. */
  step(elapsedMs: number): Promise<ActionProgress | null>;
  /** `error`: that of the last step; "" if it had none. */
  failureText(error: string): string;
}

type ChangingNode = NodeWith<"options" | "cellClock" | "now", "pauses" | "self" | "settings">;

const WAIT_MS = 30_000;
const POLL_MS = 100;
const PROGRESS_MS = 1_000;

export class ChangeProgress {
  total = 0;
  /** The ids of the nodes whose confirmation is missing. */
  missing: readonly string[] = [];
  readonly #request: ActionRequest;
  #confirmed = 0;

  constructor(request: ActionRequest) {
    this.#request = request;
  }

  /** The lines count the nodes of `needed`. The change waits for those of `awaited`, which may have left the cell. */
  count(acks: Acks, number: number, needed: readonly Incarnation[], awaited: readonly Incarnation[]): void {
    const lacks = (node: Incarnation): boolean => confirmedBy(acks, node) < number;
    this.total = needed.length;
    this.#confirmed = needed.filter((node) => !lacks(node)).length;
    // `ANYBODY` stands for the nodes that have left, if there are too many to name.
    const ids = awaited.filter(lacks).map((node) => (node === ANYBODY ? "former nodes" : nodeIdOf(node)));
    this.missing = [...new Set(ids)];
  }

  line(state: ActionProgress["state"], text: string): ActionProgress {
    const { action, topic, dryRun = false } = this.#request;
    return { action, topic, dryRun, total: this.total, sent: this.#confirmed, outcomes: {}, tasks: [], state, text };
  }
}

export function changeOptions({ options, parts, cellClock, now }: ChangingNode): ChangeOptions {
  return {
    coordinator: options.coordinator,
    pauseManager: parts.pauses,
    topics: parts.settings.topics,
    incarnation: toIncarnation(parts.self.nodeId, parts.self.bootId),
    leaseMs: parts.settings.leaseMs,
    now,
    cellMs: () => cellClock.nowMs(),
  };
}

export async function* runChange(
  change: ConfirmedChange,
  { now, waitMs = WAIT_MS }: ChangeOptions,
  signal: AbortSignal,
): AsyncGenerator<ActionProgress, void> {
  const { progress } = change;
  let lastError = "";
  const poll = async (): Promise<ActionProgress> => {
    const beganAt = now();
    while (!signal.aborted && now() < beganAt + waitMs) {
      try {
        const last = await change.step(now() - beganAt);
        if (last !== null) return last;
        lastError = "";
      } catch (error) {
        if (!(error instanceof VouchError)) throw error;
        lastError = describeError(error);
        if (!error.retriable) break;
      }
      await Bun.sleep(POLL_MS);
    }
    return { ...progress.line("failed", change.failureText(lastError)), hasAdvice: false };
  };
  const end = poll();
  while (!(await endsWithin(end, PROGRESS_MS))) {
    const waitsFor = progress.missing.length > 0 && lastError === "" ? progress.missing.join(", ") : "the coordinator";
    yield progress.line("running", `Waiting for ${waitsFor}.`);
  }
  yield await end;
}
