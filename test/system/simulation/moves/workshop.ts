/** A cell whose tasks take as many milliseconds as their payload says. A negative payload then kills the process. */
import { WAITING_PARTITION, parseWaitingSince } from "../../../../src/tasks/records/later.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { type CellPlan, inDefaultCell } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";

export interface WorkshopPlan extends Omit<CellPlan, "definitions"> {
  /** The `concurrency` of each node. */
  readonly slots: number;
  readonly hasCheck?: boolean;
  /** Further fields of the definition. */
  readonly definition?: object;
}

interface Extras {
  readonly key?: string;
  /** Without an id, Vouch knows the task only by its position. */
  readonly hasId?: boolean;
  readonly bytes?: number;
}

interface Start {
  readonly id: string;
  readonly node: string;
  readonly at: number;
  endedAt?: number;
}

export class Workshop {
  cell!: Simulation;
  readonly starts: Start[] = [];
  /** By task, in the order of sending. */
  readonly sentAt = new Map<string, number>();
  readonly ended = new Set<string>();
  readonly #records = new Map<string, Parameters<Simulation["append"]>[1]>();

  static run<T>({ slots, hasCheck = false, definition, ...plan }: WorkshopPlan, use: (shop: Workshop) => T): T {
    const shop = new Workshop();
    const check = ({ payload }): string => (shop.ended.has(payload.split(" ")[1]) ? "executed" : "not-executed");
    const execute = ({ payload }, { signal }) => shop.#execute(payload, signal);
    const prepare = (cell: Simulation): void => {
      shop.cell = cell;
      for (const name of cell.names) cell.configure(name, { concurrency: slots });
      plan.prepare?.(cell);
    };
    const decode = ({ value }): string => new TextDecoder().decode(value);
    const own = { topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", handlerTimeoutMs: 60_000, decode, execute };
    const definitions = [{ ...own, ...(hasCheck && { check }), ...definition }];
    return inDefaultCell({ nodes: 3, ...plan, definitions, prepare }, () => use(shop));
  }

  async #execute(payload: string, signal: AbortSignal): Promise<void> {
    const { cell } = this;
    const [ms, id] = payload.split(" ");
    const start: Start = { id: id!, node: cell.time.current!.name, at: cell.now };
    this.starts.push(start);
    await Bun.sleep(Math.abs(Number(ms)));
    if (Number(ms) < 0) return cell.kill(start.node);
    signal.throwIfAborted(); // the process may have been frozen for longer than its quarantine
    start.endedAt = cell.now;
    this.ended.add(start.id);
  }

  send(partition: number, ms: number, { key, hasId = true, bytes = 0 }: Extras = {}): string {
    const id = `task-${this.sentAt.size}`;
    this.sentAt.set(id, this.cell.now);
    const value = `${ms} ${id} `.padEnd(bytes, "x");
    this.#records.set(id, { key: key ?? null, value, headers: hasId ? { "task-id": id } : {} });
    this.sendAgain(partition, id);
    return id;
  }

  sendAgain(partition: number, id: string): void {
    this.cell.append(partition, this.#records.get(id)!);
  }

  /** Returns the time from the first sending to the last end. */
  finish(): number {
    if (!this.cell.until(() => this.ended.size === this.sentAt.size, 600_000)) throw new Error("tasks are left");
    return Math.max(...this.starts.map(({ endedAt = 0 }) => endedAt)) - this.sentAt.get("task-0")!;
  }

  /** From sending to the start, in rising order. */
  get waitsMs(): number[] {
    return this.starts.map(({ id, at }) => at - this.sentAt.get(id)!).sort((a, b) => a - b);
  }

  /** The ids of the tasks that have started more than once. */
  get repeated(): string[] {
    return [...Map.groupBy(this.starts, ({ id }) => id)].filter(([, { length }]) => length > 1).map(([id]) => id);
  }

  /** The ids in the records of a side topic. */
  idsIn(kind: "dead" | "parked"): string[] {
    return this.cell.kafka.brokers.topics
      .partitions(`${FIRST_TOPIC}.${kind}`)
      .flatMap(({ records }) => records.map(idOf));
  }

  /** The id of each move's task. */
  get moves(): string[] {
    const { records } = this.cell.kafka.brokers.topics.partitions(`${FIRST_TOPIC}.later`)[WAITING_PARTITION]!;
    return records.filter(({ headers }) => parseWaitingSince(headers) !== null).map(idOf);
  }
}

function idOf({ value }: { readonly value: Uint8Array | null }): string {
  return new TextDecoder().decode(value!).split(" ")[1]!;
}
