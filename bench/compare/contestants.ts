/** How each contestant starts, and how it gets its tasks. */
import { join } from "node:path";
import { Queue } from "bullmq";
import { type CellShape, startCell, type Traffic, TASK_MODULE } from "../harness/cell.ts";
import { Crew } from "../harness/crew.ts";
import type { Job } from "../harness/job.ts";
import { consumerTeam, type Team } from "../harness/sample.ts";
import type { Stage } from "../harness/stage.ts";
import { BENCH_PARTITIONS, payloadOf, recordOf } from "../harness/topic.ts";
import { buildVouch, compiledIn, ROOT } from "../harness/vouch-process.ts";
import { startRedis } from "./redis.ts";
import { PROCESSES } from "./works.ts";

const BULK_JOBS = 1_000;

/** Sends the tasks with the numbers from `first` up to, but without, `end`. */
export type Send = (first: number, end: number) => Promise<void>;

export interface Entry {
  readonly team: Team;
  readonly send: Send;
  readonly traffic?: () => Promise<Traffic>;
}

export interface Contestant {
  readonly name: string;
  readonly title: string;
  readonly isVouch: boolean;
  readonly usesKafka: boolean;
  readonly usesRedis: boolean;
  /** What it starts ends with `stack`. */
  start(stage: Stage, job: Job, stack: AsyncDisposableStack): Promise<Entry>;
}

const plain: Contestant = {
  name: "plain",
  title: "plain kafkajs",
  isVouch: false,
  usesKafka: true,
  usesRedis: false,
  async start(stage, job, stack) {
    const send = await kafkaSender(stage, job, stack);
    const crew = crewOf(stage, { ...job, brokers: stage.brokers }, "plain-process.ts");
    return { send, team: stack.use(consumerTeam(stage, crew, { kafka: stage.kafka.pid })) };
  },
};

const lock: Contestant = {
  name: "lock",
  title: "Redis lock",
  isVouch: false,
  usesKafka: true,
  usesRedis: true,
  async start(stage, job, stack) {
    const send = await kafkaSender(stage, job, stack);
    const redis = await startRedis(stack);
    const redisPort = await stage.network.portFor("redis", redis.port);
    const crew = crewOf(stage, { ...job, brokers: stage.brokers, redisPort }, "lock-process.ts");
    return { send, team: stack.use(consumerTeam(stage, crew, { kafka: stage.kafka.pid, redis: redis.pid })) };
  },
};

const bullmq: Contestant = {
  name: "bullmq",
  title: "BullMQ",
  isVouch: false,
  usesKafka: false,
  usesRedis: true,
  async start(stage, job, stack) {
    const { pid, port } = await startRedis(stack);
    const queue = stack.adopt(new Queue(job.name, { connection: { host: "127.0.0.1", port } }), (own) => own.close());
    await queue.waitUntilReady();
    const jobOf = (n: number) => ({ name: "task", data: payloadOf(n), opts: { jobId: crypto.randomUUID() } });
    const send: Send = async (first, end) => {
      await queue.addBulk(range(first, end).map(jobOf));
    };
    const backlog = job.isPaced === true ? 0 : job.tasks;
    for (let first = 0; first < backlog; first += BULK_JOBS) await send(first, Math.min(first + BULK_JOBS, backlog));
    const crew = crewOf(stage, { ...job, redisPort: await stage.network.portFor("redis", port) }, "bullmq-process.ts");
    const team: Team = {
      crew,
      servers: { redis: pid },
      begin: () => crew.release(),
      isSettled: async () => (await queue.getCompletedCount()) === job.tasks,
      [Symbol.asyncDispose]: () => crew[Symbol.asyncDispose](),
    };
    return { send, team: stack.use(team) };
  },
};

/** What a cell runs in place of these sources. */
interface Variant {
  readonly name: string;
  /** The folder with the sources of another commit. */
  readonly root?: string;
  /** "executable" has the JIT, and loads the module from disk. "compiled" is machine code, with the module in it. */
  readonly form?: "executable" | "compiled";
}

export function vouch(hasCheck: boolean, variant?: Variant): Contestant {
  return {
    name: (hasCheck ? "vouch-check" : "vouch") + (variant === undefined ? "" : `@${variant.name}`),
    title: `${hasCheck ? "Vouch with a check" : "Vouch"} (${variant?.name ?? "sources"})`,
    isVouch: true,
    usesKafka: true,
    usesRedis: false,
    async start(stage, job, stack) {
      const send = await kafkaSender(stage, job, stack);
      const program = await programIn(stage.folder, variant?.form);
      const listeners = await Promise.all(range(0, PROCESSES).map(() => stage.network.nodeListeners()));
      const cell = stack.use(
        startCell(stage, { ...job, hasCheck }, { nodes: PROCESSES, root: variant?.root, ...program, listeners }),
      );
      return { send, team: cell, traffic: () => cell.traffic() };
    },
  };
}

export const PEERS: readonly Contestant[] = [plain, lock, bullmq];

async function programIn(folder: string, form: Variant["form"]): Promise<Pick<CellShape, "executable" | "module">> {
  if (form === undefined) return {};
  if (form === "compiled") return { executable: await compiledIn(folder, TASK_MODULE), module: null };
  const file = join(folder, "vouch");
  return { executable: (await Bun.file(file).exists()) ? file : await buildVouch(ROOT, file) };
}

function crewOf(stage: Stage, job: Job, program: string): Crew {
  const commands = range(0, PROCESSES).map(() => [join(import.meta.dir, program)]);
  return new Crew(stage, job, commands);
}

/** A paced job gets a new topic. */
async function kafkaSender({ log, admin }: Stage, job: Job, stack: AsyncDisposableStack): Promise<Send> {
  const producer = stack.adopt(log.producer(), (own) => own.close());
  if (job.isPaced === true) {
    await admin.createTopic(job.topic, BENCH_PARTITIONS);
    await producer.prepare?.(job.topic);
  }
  const recordsOf = (first: number, end: number) => range(first, end).map((n) => recordOf(n, "uuid"));
  return (first, end) => producer.send(job.topic, recordsOf(first, end));
}

function range(first: number, end: number): number[] {
  return Array.from({ length: end - first }, (_, index) => first + index);
}
