/** What a pause and a limit share: a change is stored in the coordinator, and polled until the nodes confirm it. */
import type { Coordinator } from "../../../../backends/coordinator/coordinator.ts";
import type { PausesRecord } from "../../../../backends/coordinator/pauses-record.ts";
import { ANYBODY } from "../../../../core/leader/quarantine/evicted.ts";
import { type Incarnation, nodeIdOf, toIncarnation } from "../../../../core/protocol/identity.ts";
import type { ActionProgress, ActionRequest } from "../../../../admin/api/actions.ts";
import { type Acks, type CellNodes, confirmedBy, nameOf, readNodes } from "../../../pauses/acks.ts";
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
  /** Whether the change holds tasks back. Then it also waits for nodes that have left, until their leases are over. */
  protected abstract readonly restricts: boolean;
  /** The record after this action's write; null before it. */
  protected stored: PausesRecord | null = null;
  protected total = 0;
  /** The ids of the nodes whose confirmation is missing. */
  protected missing: readonly string[] = [];
  readonly #requiredAcks: RequiredAcks;
  #confirmed = 0;
  /** That of the last poll; "" if it had none. */
  #error = "";

  constructor(options: ChangeOptions, request: Request) {
    this.options = options;
    this.request = request;
    this.#requiredAcks = new RequiredAcks(options.leaseMs);
  }

  async *run(signal: AbortSignal): AsyncGenerator<ActionProgress, void> {
    const end = this.#poll(signal);
    while (!(await endsWithin(end, PROGRESS_MS))) {
      const waitsFor = this.missing.length > 0 && this.#error === "" ? this.missing.join(", ") : "the coordinator";
      yield this.line("running", `Waiting for ${waitsFor}.`);
    }
    yield await end;
  }

  /**
   * Returns the record with the change. This can be called several times: after a conflict with another writer, and
   * after a write whose response was lost.
   */
  protected abstract changed(record: PausesRecord): PausesRecord;
  /** Looks at the confirmations. Returns the last line, or null. */
  protected abstract judge(record: PausesRecord, nodes: CellNodes, elapsedMs: number): ActionProgress | null;
  protected abstract failureText(error: string): string;

  /** The nodes that the lines count. */
  protected needed({ members, present }: CellNodes): Incarnation[] {
    return this.restricts ? [...present] : members.map(nameOf);
  }

  protected count(acks: Acks, number: number, nodes: CellNodes): void {
    const needed = this.needed(nodes);
    const { present, evicted } = nodes;
    const awaited = this.restricts ? this.#requiredAcks.requiredNodes(this.options.now(), present, evicted) : needed;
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
    const { coordinator, pauseManager, now, waitMs = WAIT_MS } = this.options;
    const beganAt = now();
    while (!signal.aborted && now() < beganAt + waitMs) {
      try {
        const elapsedMs = now() - beganAt;
        if (this.request.dryRun !== true && this.stored === null) {
          this.stored = await coordinator.changePauses((record) => this.changed(record));
          pauseManager?.readNow();
        }
        const nodes = await readNodes(coordinator);
        const last = this.judge(await coordinator.readPauses(), nodes, elapsedMs);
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
