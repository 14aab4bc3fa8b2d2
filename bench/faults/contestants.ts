/** How each contestant gets its payments, starts a worker, and says that it has finished. */
import { dirname, join } from "node:path";
import { Queue } from "bullmq";
import type { TaskAdmin } from "../../src/backends/task-log/task-log.ts";
import { readTopicOf } from "../../test/support/read-topic.ts";
import { startRedis } from "../compare/redis.ts";
import { ContainedNode } from "../failover/node.ts";
import type { Servers } from "../failover/servers.ts";
import { Container } from "../harness/container.ts";
import { JOB_VARIABLE, type Payload } from "../harness/job.ts";
import { fillTopic, payloadOf } from "../harness/topic.ts";
import { type LookUp, PARTITIONS, SLOTS, type WorkerJob } from "./payment.ts";

/** What all samples of a run share. */
export interface Setting {
  readonly servers: Servers;
  readonly admin: TaskAdmin;
  readonly executable: string;
  readonly payments: number;
}

/** The payments of one sample, in a topic or a queue. */
export interface Backlog {
  readonly redisPort: number | null;
  /** Whether the server has an acknowledgement for each payment, so that it hands out none again. */
  isAcknowledged(): Promise<boolean>;
  listParked(): Promise<number[]>;
}

export interface Contestant {
  readonly name: string;
  readonly title: string;
  readonly isVouch: boolean;
  readonly usesRedis: boolean;
  readonly lookUp: LookUp;
  readonly failsStalled?: boolean;
  /** What it starts ends with `stack`. */
  fill(setting: Setting, name: string, stack: AsyncDisposableStack): Promise<Backlog>;
  createWorker(setting: Setting, job: WorkerJob): Container;
}

async function fillKafka({ servers: { log }, admin, payments }: Setting, name: string): Promise<Backlog> {
  await fillTopic(log, payments, "numbered", { topic: name, partitions: PARTITIONS });
  return {
    redisPort: null,
    isAcknowledged: async () => (await admin.groupOffsets(name, name)).every((each) => each.committed === each.logEnd),
    listParked: async () => [],
  };
}

function createPeer(program: string, job: WorkerJob): Container {
  const env = { [JOB_VARIABLE]: JSON.stringify(job) };
  return new Container(job.worker, [process.execPath, join(import.meta.dir, program)], { env });
}

const plain: Contestant = {
  name: "plain",
  title: "plain kafkajs",
  isVouch: false,
  usesRedis: false,
  lookUp: "never",
  fill: fillKafka,
  createWorker: (_, job) => createPeer("kafkajs-process.ts", job),
};

const lock: Contestant = {
  ...plain,
  name: "lock",
  title: "Redis lock",
  usesRedis: true,
  async fill(setting, name, stack) {
    return { ...(await fillKafka(setting, name)), redisPort: (await startRedis(stack)).port };
  },
};

const bullmq: Contestant = {
  name: "bullmq",
  title: "BullMQ",
  isVouch: false,
  usesRedis: true,
  lookUp: "never",
  async fill({ payments }, name, stack) {
    const { port } = await startRedis(stack);
    const queue = new Queue<Payload>(name, { connection: { host: "127.0.0.1", port } });
    stack.defer(() => queue.close());
    await queue.addBulk(
      Array.from({ length: payments }, (_, n) => ({ name: "pay", data: payloadOf(n), opts: { jobId: `task-${n}` } })),
    );
    return {
      redisPort: port,
      isAcknowledged: async () => (await queue.getJobCountByTypes("completed", "failed")) === payments,
      listParked: async () => (await queue.getFailed()).map(({ data }) => data.n),
    };
  },
  createWorker: (_, job) => createPeer("bullmq-process.ts", job),
};

const vouch: Contestant = {
  name: "vouch",
  title: "Vouch without a check",
  isVouch: true,
  usesRedis: false,
  lookUp: "never",
  async fill(setting, name) {
    const listParked = async (): Promise<number[]> => {
      const letters = await readTopicOf(setting.servers.log, `${name}.parked`);
      return letters.map(({ value }) => (JSON.parse(Buffer.from(value!).toString()) as Payload).n);
    };
    return { ...(await fillKafka(setting, name)), listParked };
  },
  createWorker({ servers, executable }, job) {
    const env = {
      [JOB_VARIABLE]: JSON.stringify(job),
      ...servers.environment,
      KAFKA_GROUP_ID: job.name,
      VOUCH_CELL: job.name,
      VOUCH_CONCURRENCY: String(SLOTS),
    };
    const command = [executable, "run", join(import.meta.dir, "vouch-tasks.ts")];
    return new ContainedNode(job.worker, command, { cwd: dirname(executable), env });
  },
};

function withLookUp(peer: Contestant): Contestant {
  return { ...peer, name: `${peer.name}-look-up`, title: `${peer.title} with a look-up`, lookUp: "always" };
}

export const CONTESTANTS: readonly Contestant[] = [
  plain,
  lock,
  bullmq,
  { ...bullmq, name: "bullmq-no-restart", title: "BullMQ with `maxStalledCount: 0`", failsStalled: true },
  vouch,
  ...[plain, lock, bullmq].map(withLookUp),
  { ...bullmq, name: "bullmq-restart-look-up", title: "BullMQ with a look-up on restarts", lookUp: "restarted" },
  { ...vouch, name: "vouch-check", title: "Vouch with a check", lookUp: "in-doubt" },
];
