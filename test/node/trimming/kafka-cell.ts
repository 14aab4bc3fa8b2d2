/** A topic on a real Kafka, and cells of one node that read it. */
import { openKafkaTaskLog } from "../../../src/backends/task-log/kafka/index.ts";
import type { GroupOffset, OutgoingRecord, TaskAdmin, TaskLog } from "../../../src/backends/task-log/task-log.ts";
import type { RunningNode } from "../../../src/node/lifecycle/node.ts";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import type { KafkaServer } from "../../support/servers/kafka.ts";
import { waitUntil } from "../../support/servers/processes.ts";

export const WAIT_MS = 180_000;

export class KafkaTopic implements AsyncDisposable {
  readonly topic: string;
  readonly admin: TaskAdmin;
  /** The payload of each run that has succeeded. */
  readonly ran: number[] = [];
  readonly #stack = new AsyncDisposableStack();
  readonly #brokers: readonly string[];
  readonly #log: TaskLog;
  #sent = 0;

  constructor(kafka: KafkaServer, prefix: string) {
    this.topic = `${prefix}-${Date.now()}`;
    this.#brokers = [kafka.brokers];
    this.#log = openKafkaTaskLog({ brokers: this.#brokers, clientId: "test", onWarning() {} });
    this.#stack.defer(() => this.#log.close());
    this.admin = this.#log.admin();
  }

  /** The payloads count up from 0. */
  async send(count: number, more: Partial<OutgoingRecord> = {}): Promise<void> {
    const records = Array.from({ length: count }, () => ({ key: "customer", value: String(this.#sent++), ...more }));
    await this.#log.producer().send(this.topic, records);
  }

  /** `group`: also the name of the cell. The first cell's is the topic's name. */
  async start(definition: Partial<TaskDefinition> = {}, group = this.topic): Promise<RunningNode> {
    const execute: TaskDefinition["execute"] = async (task, context) => {
      await definition.execute?.(task, context);
      this.ran.push(task.payload as number);
    };
    const side = { laterTopic: `${group}.later`, deadTopic: `${group}.dead`, parkedTopic: `${group}.parked` };
    const cell = this.#stack.use(await EmbeddedCell.open());
    return cell.start(tasksOf({ topic: this.topic, startAt: "earliest", ...side, ...definition, execute }), {
      coordinator: "kafka",
      kafkaBrokers: [...this.#brokers],
      kafkaGroupId: group,
      httpListen: LOCAL,
      drainTimeoutMs: 30_000,
      watermarkPersistMs: 1_000,
    });
  }

  /** Of partition 0. */
  async offsets(group = this.topic): Promise<GroupOffset> {
    return (await this.admin.groupOffsets(group, this.topic))[0]!;
  }

  untilStart(offset: number): Promise<void> {
    return waitUntil(`the log start ${offset}`, async () => (await this.offsets()).logStart >= offset, WAIT_MS, 200);
  }

  untilRuns(count: number): Promise<void> {
    return waitUntil(`${count} runs`, () => this.ran.length >= count, WAIT_MS);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}

/** Waits for the alarm `trimming` with this text. */
export function untilAlarm(node: RunningNode, text: string): Promise<void> {
  const isRaised = (): boolean =>
    node.status()!.raised.some(({ alarm, message }) => alarm === "trimming" && message.includes(text));
  return waitUntil(`the alarm "${text}"`, isRaised, WAIT_MS);
}
