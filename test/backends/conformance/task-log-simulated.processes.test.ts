/**
 * The simulated Kafka must pass the same suite as the real one. Otherwise the simulations would prove nothing.
 *
 * The suite runs in real time, and the simulated brokers run in virtual time. A timer keeps the two in step.
 */
import { Random } from "../../system/simulation/random.ts";
import { SimulatedKafka } from "../../system/simulation/task-log/kafka.ts";
import { SimulatedProcess, VirtualTime } from "../../system/simulation/virtual-time.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { taskLogConformance } from "./task-log.ts";
import { liveAlone, type LoneMember } from "./task-log-lone-member.ts";
import type { MemberProcess, TaskLogService } from "./task-log-member.ts";

const TURN_MS = 2;
const SEED = 7;

class RealTimeKafka implements TaskLogService {
  readonly #random = new Random(SEED);
  readonly #time = new VirtualTime(this.#random.split("time"));
  readonly #kafka = new SimulatedKafka(this.#time, this.#random.split("kafka"), {
    topic: "first",
    partitions: 1,
    settings: { wallMs: () => Date.now() },
  });
  readonly #startedMs = performance.now();
  readonly #turns = setInterval(() => this.#turn(), TURN_MS);
  #processes = 0;

  openLog(): ReturnType<TaskLogService["openLog"]> {
    return this.#kafka.taskLogOf(this.#process());
  }

  startMember(member: LoneMember): MemberProcess {
    const process = this.#process();
    let output = "";
    const print = (line: string): void => void (output += `${line}\n`);
    const sleep = (ms: number): Promise<void> => {
      return new Promise((resolve) => void this.#time.after(ms, resolve, process));
    };
    process.enter(() => void liveAlone(this.#kafka.taskLogOf(process), member, print, sleep));
    return {
      waitForOutput: (pattern, timeoutMs) => waitUntil(`output ${pattern}`, () => pattern.test(output), timeoutMs),
      kill: (signal) => {
        if (signal === "SIGSTOP") process.stop();
        else if (signal === "SIGCONT") process.continue();
        else process.kill();
      },
      stop: async () => process.kill(),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#turns);
  }

  #process(): SimulatedProcess {
    const pid = ++this.#processes;
    const name = `process-${pid}`;
    return new SimulatedProcess(this.#time, { name, pid, host: "host", random: this.#random.split(name) });
  }

  #turn(): void {
    this.#time.advance(Math.max(0, performance.now() - this.#startedMs - this.#time.now));
  }
}

taskLogConformance("simulated", async () => new RealTimeKafka());
