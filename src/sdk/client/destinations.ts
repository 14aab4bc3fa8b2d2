/** The two destinations of a client's `SendQueue`: a node's route `POST /tasks`, or Kafka directly. */
import { type KafkaAccess, kafkaAccess } from "../../backends/task-log/kafka/access/kafka-access.ts";
import type { KafkaProducer } from "../../backends/task-log/kafka/producer.ts";
import type { Nodes } from "./nodes.ts";
import type { ClientSettings } from "./options.ts";
import type { Destination } from "../../tasks/sending/send-queue.ts";
import type { OutgoingTask } from "../../tasks/sending/outgoing-task.ts";
import { tasksRequest } from "../../tasks/sending/tasks-request.ts";

export function throughNodes(nodes: Nodes): Destination<OutgoingTask> {
  return {
    prepare: () => nodes.reconnect(),
    send: (topic, tasks) =>
      nodes.requestOnce({
        path: "tasks",
        body: tasksRequest(topic, tasks),
        read: ({ ids }) => (Array.isArray(ids) && ids.length === tasks.length ? (ids as string[]) : undefined),
      }),
    close: async () => nodes.abort(),
  };
}

/** kafkajs is loaded at the first send, so that a client of nodes does not load it. @throws ConfigurationError */
export function throughKafka(
  settings: ClientSettings,
  onWarning: (message: string) => void,
): Destination<OutgoingTask> {
  const access = kafkaAccess(settings, "kafka", { listener: (problem) => problem !== null && onWarning(problem) });
  let producer: KafkaProducer | undefined;
  let opening: Promise<KafkaProducer> | undefined;
  const open = (): Promise<KafkaProducer> =>
    (opening ??= openProducer(settings.kafkaBrokers, access, onWarning).then((opened) => (producer = opened)));
  return {
    prepare: async (topic) => (producer ?? (await open())).prepare(topic),
    send: (topic, tasks) => producer!.send(topic, tasks),
    async close() {
      await opening;
      producer?.abort();
      access.login?.tokens?.close?.();
      await producer?.close();
    },
  };
}

async function openProducer(
  brokers: readonly string[],
  access: KafkaAccess,
  onWarning: (message: string) => void,
): Promise<KafkaProducer> {
  const { KafkaProducer } = await import("../../backends/task-log/kafka/producer.ts");
  const { BrokerHealth } = await import("../../backends/task-log/kafka/client/broker-health.ts");
  const options = { ...access, brokers, clientId: "vouch-client", health: new BrokerHealth(brokers), onWarning };
  return new KafkaProducer(options, () => undefined);
}
