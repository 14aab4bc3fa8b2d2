/**
 * The application in a chaos run: it sends tasks at a steady rate, reads the dead letters, and redrives some of them.
 */
import type { Random } from "../simulation/random.ts";
import type { ClientSender } from "./client-sender.ts";
import { BACKLOG, type ChaosTask, drawTask, HEALTHY_TOPIC, PARTITIONS, TOPICS } from "./features.ts";
import type { KafkaClient, KafkaRecord } from "./kafka-client.ts";
import type { ChaosOperator } from "./operator.ts";
import type { TaskRecord } from "./record.ts";
import { noteTick } from "./ticks.ts";

const SEND_EVERY_MS = 100;
const TRANSACT_EVERY_MS = 500;
const READ_EVERY_MS = 1_000;
/** Longer than a task waits in place, so it goes through `<topic>.later`. */
const PROBE_DELAY_MS = 10_000;
/** Longer than lease and grace with Kafka as the coordinator (45 s), and shorter than a handler's time limit. */
const LONG_PROBE_MS = 55_000;
const DEAD_LETTER_TOPICS = TOPICS.flatMap(({ topic }) => [`${topic}.dead`, `${topic}.parked`]);

interface Others {
  readonly say: (message: string) => void;
  readonly operator: ChaosOperator;
  readonly sender: ClientSender;
}

export class Application {
  readonly #client: KafkaClient;
  readonly #record: TaskRecord;
  readonly #random: Random;
  readonly #say: (message: string) => void;
  readonly #operator: ChaosOperator;
  readonly #sender: ClientSender;
  #tasks = 0;
  #due: { readonly at: number; readonly task: ChaosTask }[] = [];
  readonly #transactional: ChaosTask[] = [];
  /** Dead letters that are being redriven, until Kafka has acknowledged them. */
  readonly #goingBack: KafkaRecord[] = [];

  constructor(client: KafkaClient, record: TaskRecord, random: Random, { say, operator, sender }: Others) {
    this.#sender = sender;
    this.#operator = operator;
    this.#client = client;
    this.#record = record;
    this.#random = random;
    this.#say = say;
  }

  /** Makes new tasks until `stop` is aborted. Resolves when all of them are sent. */
  async produce(perSecond: number, stop: AbortSignal): Promise<void> {
    const began = Date.now();
    const make = (): void => {
      while (this.#tasks < BACKLOG + ((Date.now() - began) / 1_000) * perSecond) this.#make();
    };
    await Promise.all([
      this.#repeat(SEND_EVERY_MS, () => stop.aborted, make),
      this.#repeat(SEND_EVERY_MS, () => stop.aborted && this.#due.length === 0, this.#send),
      this.#repeat(TRANSACT_EVERY_MS, () => stop.aborted && this.#transactional.length === 0, this.#transact),
    ]);
  }

  /** Sends a delayed task to each partition of the healthy topic. Returns their numbers. */
  sendDelayedProbes(): number[] {
    return this.#sendProbes({ feature: "delayed", workMs: 0, runAt: Date.now() + PROBE_DELAY_MS });
  }

  /** The same with tasks whose handlers outlast an outage. */
  sendLongProbes(): number[] {
    return this.#sendProbes({ feature: "long", workMs: LONG_PROBE_MS });
  }

  #sendProbes(probe: Pick<ChaosTask, "feature" | "workMs" | "runAt">): number[] {
    return Array.from({ length: PARTITIONS }, (_, partition) => {
      const task = { ...probe, topic: HEALTHY_TOPIC, hasId: true, task: this.#tasks++, partition };
      this.#noteSent(task);
      this.#due.push({ at: 0, task });
      return task.task;
    });
  }

  handleDeadLetters(stop: AbortSignal): Promise<void> {
    return this.#repeat(READ_EVERY_MS, () => stop.aborted, this.readDeadLetters);
  }

  readonly readDeadLetters = async (): Promise<void> => {
    for (const deadLetter of await this.#client.read(DEAD_LETTER_TOPICS)) {
      const id = deadLetter.headers["vouch-task-id"]!;
      const sent = noteTick(id, this.#record) ?? (JSON.parse(deadLetter.value) as ChaosTask);
      const { task, topic, sendBack = 0 } = sent;
      const type = deadLetter.topic.endsWith(".dead") ? "dead" : "parked";
      const reason = deadLetter.headers["vouch-reason"] ?? "";
      if (id.includes("~vouch-")) {
        this.#record.add(task, { type: "replay-failed", kind: type, reason });
        continue;
      }
      const wasRedriven = sendBack > 0 && this.#record.historyOf(task).some((event) => event.type === "sent-back");
      this.#record.add(task, { type, id, reason });
      // The follow-ups of a parked task wait for an operator.
      for (const each of sent.followUps ?? []) this.#record.add(each.task, { type: "maybe-cancelled" });
      this.#operator.recordDeadLetter(sent, id, type === "parked");
      if (type === "parked" || sendBack === 0 || wasRedriven) continue;
      this.#record.add(task, { type: "sent-back" });
      this.#goingBack.push(...Array<KafkaRecord>(sendBack).fill({ ...deadLetter, topic }));
    }
    if (this.#goingBack.length > 0) await this.#client.send(this.#goingBack);
    this.#goingBack.length = 0;
  };

  #make(): void {
    const task = drawTask(this.#tasks++, this.#random);
    this.#noteSent(task);
    this.#operator.noteSent(task);
    if (task.through !== undefined) this.#sender.send(task);
    else if (task.transaction === undefined) this.#due.push({ at: 0, task });
    else this.#transactional.push(task);
    if (task.sendAgainAfterMs === undefined) return;
    this.#due.push({ at: Date.now() + task.sendAgainAfterMs, task });
  }

  #noteSent({ followUps = [], ...task }: ChaosTask): void {
    const { hasCheck } = TOPICS.find(({ topic }) => topic === task.topic)!;
    const mayBeRepeated = task.through !== undefined || task.feature === "follow-up";
    this.#record.add(task.task, { type: "sent", ...task, hasCheck, ...(mayBeRepeated && { sendAgainAfterMs: 0 }) });
    for (const each of followUps) this.#noteSent(each);
  }

  readonly #send = async (): Promise<void> => {
    const now = Date.now();
    const tasks = this.#due.filter(({ at }) => at <= now).map(({ task }) => task);
    this.#due = this.#due.filter(({ at }) => at > now);
    await this.#client.send(tasks.flatMap((task) => [...namesakesOf(task), recordOf(task)]));
    for (const { task } of tasks) this.#record.add(task, { type: "acknowledged" });
  };

  /** Up to four transactions are open at the same time. Two of them are aborted. */
  readonly #transact = async (): Promise<void> => {
    const tasks = this.#transactional.splice(0);
    for (const { task, transaction } of tasks) if (transaction === "abort") this.#record.add(task, { type: "aborted" });
    const groups = [...Map.groupBy(tasks, ({ task, transaction }) => `${transaction} ${task % 2}`).values()];
    await this.#client.transact(
      groups.map((group) => ({ commit: group[0]!.transaction === "commit", records: group.map(recordOf) })),
    );
    for (const { task, transaction } of tasks)
      if (transaction === "commit") this.#record.add(task, { type: "acknowledged" });
  };

  async #repeat(everyMs: number, isOver: () => boolean, step: () => void | Promise<void>): Promise<void> {
    for (; !isOver(); await Bun.sleep(everyMs)) {
      try {
        await step();
      } catch (error) {
        this.#say(`the application's request failed: ${String(error)}`);
      }
    }
  }
}

function namesakesOf(task: ChaosTask): KafkaRecord[] {
  if (task.hasNamesake !== true) return [];
  const record = recordOf({ ...task, feature: "no task" });
  return [{ ...record, headers: { ...record.headers, type: "other" } }];
}

function recordOf(task: ChaosTask): KafkaRecord {
  const headers = {
    ...(task.hasId ? { "task-id": `task-${task.task}` } : {}),
    ...(task.runAt === undefined ? {} : { "run-at": String(task.runAt) }),
  };
  return { topic: task.topic, partition: task.partition, key: task.key, value: JSON.stringify(task), headers };
}
