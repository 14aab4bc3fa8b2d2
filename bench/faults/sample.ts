/** One contestant works off one backlog, and meets one fault. */
import { ContainedNode } from "../failover/node.ts";
import type { Container } from "../harness/container.ts";
import { Bank, type Counts } from "./bank.ts";
import type { Backlog, Contestant, Setting } from "./contestants.ts";
import { SLOTS, WAIT_MAX_MS, WORKERS } from "./payment.ts";

const POLL_MS = 100;
/** No result depends on how soon the end is noticed, so the servers are asked rarely. */
const END_POLL_MS = 1_000;
/** Each worker begins this many payments before the fault. By then its handlers are no longer in step. */
const WARM_UP_PAYMENTS = 4 * SLOTS;
/** BullMQ can take 90 s to find a stalled job, which is the longest of all contestants. */
const GIVE_UP_MS = 120_000;

function errorOf(worker: Container, what: string): Error {
  return new Error(`${worker.name} ${what}. Its last output:\n${worker.output().slice(-3_000)}`);
}

export class Sample {
  readonly bank: Bank;
  readonly workers: Container[] = [];
  readonly #backlog: Backlog;
  readonly #createWorker: (name: string) => Container;

  constructor(bank: Bank, backlog: Backlog, createWorker: (name: string) => Container) {
    this.bank = bank;
    this.#backlog = backlog;
    this.#createWorker = createWorker;
  }

  /** Resolves when the new worker has begun this many payments. */
  async addWorker(payments: number): Promise<void> {
    const worker = this.#createWorker(`w${this.workers.length + 1}`);
    this.workers.push(worker);
    await worker.start();
    if (await this.#waitFor(() => this.bank.countBegunBy(worker.name) >= payments, POLL_MS)) return;
    throw errorOf(worker, `did not begin ${payments} payments. If none were left for it, raise --payments`);
  }

  strike(worker: Container, signal: "SIGKILL" | "SIGSTOP" | "SIGTERM"): void {
    worker.signal(signal);
    this.bank.recordFault(worker.name);
  }

  async count(): Promise<Counts> {
    return this.bank.count(new Set(await this.#backlog.listParked()));
  }

  /** Also resolves if nothing happens for long. The payments that are missing then count as lost. */
  async finishBacklog(): Promise<void> {
    const isFinished = async (): Promise<boolean> =>
      this.bank.silentMs > WAIT_MAX_MS && (await this.#backlog.isAcknowledged()) && (await this.count()).lost === 0;
    await this.#waitFor(isFinished, END_POLL_MS);
  }

  /** Returns false if it gives up. Throws if a worker ends that no fault has struck. */
  async #waitFor(condition: () => boolean | Promise<boolean>, everyMs: number): Promise<boolean> {
    while (!(await condition())) {
      const ended = this.workers.find(({ isUp, hasEnded }) => isUp && hasEnded);
      if (ended !== undefined) throw errorOf(ended, "ended by itself");
      if (this.bank.silentMs > GIVE_UP_MS) return false;
      await Bun.sleep(everyMs);
    }
    return true;
  }
}

export interface Fault {
  readonly name: string;
  /** `victims` are all workers, in the order in which a fault takes them. */
  play(sample: Sample, victims: readonly Container[]): Promise<void>;
}

export const FAULTS: readonly Fault[] = [
  {
    name: "kill",
    play: async (sample, [victim]) => sample.strike(victim!, "SIGKILL"),
  },
  {
    name: "freeze",
    async play(sample, [victim]) {
      sample.strike(victim!, "SIGSTOP");
      await sample.finishBacklog();
      victim!.signal("SIGCONT");
      await Bun.sleep(4 * WAIT_MAX_MS);
    },
  },
  {
    name: "deploy",
    async play(sample, victims) {
      for (const victim of victims) {
        sample.strike(victim, "SIGTERM");
        const code = await victim.exited;
        if (code !== 0) throw errorOf(victim, `exited with ${code} after SIGTERM, instead of 0`);
        await sample.addWorker(1);
      }
    },
  },
];

/** Each round begins with another worker. In a cell, the first round begins with the leader. */
async function orderVictims(workers: readonly Container[], round: number): Promise<Container[]> {
  const nodes = workers.filter((worker) => worker instanceof ContainedNode);
  const statuses = await Promise.all(nodes.map((node) => node.status()));
  const leader = statuses.findIndex((status) => status?.core.leaderStatus?.active === true);
  return workers.map((_, index) => workers[(Math.max(leader, 0) + round + index) % workers.length]!);
}

/** `round` counts from 0. */
export async function takeSample(
  setting: Setting,
  contestant: Contestant,
  fault: Fault,
  round: number,
): Promise<Counts> {
  await using stack = new AsyncDisposableStack();
  const name = `${contestant.name}-${fault.name}-${round}`;
  const bank = stack.use(new Bank(setting.payments));
  const backlog = await contestant.fill(setting, name, stack);
  const brokers = setting.servers.environment["KAFKA_BROKERS"]!;
  const { lookUp, failsStalled = false } = contestant;
  const job = { name, lookUp, failsStalled, bankUrl: bank.url, brokers, redisPort: backlog.redisPort };
  const sample = new Sample(bank, backlog, (worker) =>
    stack.adopt(contestant.createWorker(setting, { ...job, worker }), (own) => own.end("SIGKILL")),
  );
  await Promise.all(Array.from({ length: WORKERS }, () => sample.addWorker(WARM_UP_PAYMENTS)));
  await fault.play(sample, await orderVictims(sample.workers, round));
  await sample.finishBacklog();
  return await sample.count();
}
