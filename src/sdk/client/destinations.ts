/** The two destinations of a client's `SendQueue`: a node's route `POST /tasks`, or Kafka directly. */
import { kafkaAccess } from "../../backends/task-log/kafka/access/kafka-access.ts";
import type { KafkaProducer } from "../../backends/task-log/kafka/producer.ts";
import type { NodeRequest, Nodes } from "./nodes.ts";
import type { ClientSettings } from "./options.ts";
import type { Destination } from "../../tasks/sending/send-queue.ts";
import type { OutgoingTask } from "../../tasks/sending/outgoing-task.ts";
import { tasksRequest } from "../../tasks/sending/tasks-request.ts";

export function throughNodes(nodes: Nodes): Destination<OutgoingTask> {
  /** By topic, of which each has one write at a time. */
  const writes = new Map<string, AbortController>();
  return {
    prepare: () => nodes.reconnect(),
    send(topic, tasks) {
      const controller = new AbortController();
      writes.set(topic, controller);
      const read: NodeRequest<string[]>["read"] = ({ ids }) =>
        Array.isArray(ids) && ids.length === tasks.length ? (ids as string[]) : undefined;
      return nodes
        .requestOnce({ path: "tasks", body: tasksRequest(topic, tasks), read }, controller)
        .finally(() => writes.delete(topic));
    },
    // Only the closed connection tells the node to drop the tasks.
    giveUp: (topic) => writes.get(topic)?.abort(new Error("no answer within timeoutMs")),
    close: async () => nodes.abort(),
  };
}

/** kafkajs is loaded at the first send, so that a client of nodes does not load it. @throws ConfigurationError */
export function throughKafka(settings: ClientSettings): Destination<OutgoingTask> {
  let warning = { text: "", atMs: 0 };
  const onWarning = (text: string): void => void (warning = { text, atMs: performance.now() });
  const access = kafkaAccess(settings, "kafka", { listener: (problem) => problem !== null && onWarning(problem) });
  let producer: KafkaProducer | undefined;
  let opening: Promise<KafkaProducer> | undefined;
  const open = async (): Promise<KafkaProducer> => {
    const { KafkaProducer } = await import("../../backends/task-log/kafka/producer.ts");
    const { BrokerHealth } = await import("../../backends/task-log/kafka/client/broker-health.ts");
    const brokers = settings.kafkaBrokers;
    const options = { ...access, brokers, clientId: "vouch-client", health: new BrokerHealth(brokers), onWarning };
    return (producer = new KafkaProducer(options, () => undefined));
  };
  return {
    prepare: async (topic) => (producer ?? (await (opening ??= open()))).prepare(topic),
    send: (topic, tasks) => producer!.send(topic, tasks),
    // The Kafka client's last warning, if it is recent, explains why a send has timed out.
    describeProblem: () => (performance.now() - warning.atMs < 2 * settings.timeoutMs ? warning.text : ""),
    async close() {
      await opening;
      producer?.abort();
      access.login?.tokens?.close?.();
      await producer?.close();
    },
  };
}
