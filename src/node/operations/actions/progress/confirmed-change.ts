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
import { RequiredAcks } from "../../../pauses/required-acks.ts";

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

type ChangingNode = NodeWith<"options" | "cellClock" | "now", "pauses" | "self" | "settings">;

const WAIT_MS = 30_000;
const POLL_MS = 100;
const PROGRESS_MS = 1_000;

export abstract class ConfirmedChange<Request extends ActionRequest> {
  protected readonly options: ChangeOptions;
  protected readonly request: Request;
  protected readonly requiredAcks: RequiredAcks;
  protected total = 0;
  /** The ids of the nodes whose confirmation is missing. */
  protected missing: readonly string[] = [];
  #confirmed = 0;
  /** That of the last step; "" if it had none. */
  #error = "";

  constructor(options: ChangeOptions, request: Request) {
    this.options = options;
    this.request = request;
    this.requiredAcks = new RequiredAcks(options.leaseMs);
  }

  async *run(signal: AbortSignal): AsyncGenerator<ActionProgress, void> {
    const end = this.#poll(signal);
    while (!(await endsWithin(end, PROGRESS_MS))) {
      const waitsFor = this.missing.length > 0 && this.#error === "" ? this.missing.join(", ") : "the coordinator";
      yield this.line("running", `Waiting for ${waitsFor}.`);
    }
    yield await end;
  }

  /** Stores the change if that is still needed, and looks at the confirmations. Returns the last line, or null. */
  protected abstract step(elapsedMs: number): Promise<ActionProgress | null>;
  protected abstract failureText(error: string): string;

  /** The lines count the nodes of `needed`. The change waits for those of `awaited`, which may have left the cell. */
  protected count(acks: Acks, number: number, needed: readonly Incarnation[], awaited: readonly Incarnation[]): void {
    const lacks = (node: Incarnation): boolean => confirmedBy(acks, node) < number;
    this.total = needed.length;
    this.#confirmed = needed.filter((node) => !lacks(node)).length;
    // `ANYBODY` stands for the nodes that have left, if there are too many to name.
    const ids = awaited.filter(lacks).map((node) => (node === ANYBODY ? "former nodes" : nodeIdOf(node)));
    this.missing = [...new Set(ids)];
  }

  protected line(state: ActionProgress["state"], text: string): ActionProgress {
    const { action, topic, dryRun = false } = this.request;
    return { action, topic, dryRun, total: this.total, sent: this.#confirmed, outcomes: {}, tasks: [], state, text };
  }

  async #poll(signal: AbortSignal): Promise<ActionProgress> {
    const { now, waitMs = WAIT_MS } = this.options;
    const beganAt = now();
    while (!signal.aborted && now() < beganAt + waitMs) {
      try {
        const last = await this.step(now() - beganAt);
        if (last !== null) return last;
        this.#error = "";
      } catch (error) {
        if (!(error instanceof VouchError)) throw error;
        this.#error = describeError(error);
        if (!error.retriable) break;
      }
      await Bun.sleep(POLL_MS);
    }
    return { ...this.line("failed", this.failureText(this.#error)), hasAdvice: false };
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
