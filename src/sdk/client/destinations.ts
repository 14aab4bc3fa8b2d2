/** The destinations of a client's `SendQueue`: a node's route `POST /tasks`, or Kafka directly. */
import { kafkaAccess } from "../../backends/task-log/kafka/access/kafka-access.ts";
import type { KafkaProducer } from "../../backends/task-log/kafka/producer.ts";
import { type NodeRequest, Nodes } from "./nodes.ts";
import type { ClientSettings } from "./options.ts";
import type { Destination } from "../../tasks/sending/send-queue.ts";
import { isUrgentTask, type OutgoingTask } from "../../tasks/sending/outgoing-task.ts";
import { SendError } from "../../tasks/sending/send-error.ts";
import { tasksRequest } from "../../tasks/sending/tasks-request.ts";

/** How long the nodes get for a write with an urgent task, and then for a sign of life. */
const NODE_MS = 2_000;
/** After a failure the client leaves the nodes alone for this long, so that not every write waits for one. */
const NODE_PAUSE_MS = 10_000;

export function destinationOf(settings: ClientSettings): Destination<OutgoingTask> {
  if (settings.kafkaBrokers.length === 0) return throughNodes(new Nodes(settings));
  return settings.node.length === 0 ? throughKafka(settings) : urgentThroughNodes(settings, throughKafka(settings));
}

export function throughNodes(nodes: Nodes): Destination<OutgoingTask> {
  /** By topic, of which each has one write at a time. */
  const writes = new Map<string, AbortController>();
  return {
    prepare: () => nodes.reconnect(),
    send(topic, tasks) {
      const controller = new AbortController();
      writes.set(topic, controller);
      return nodes.requestOnce(toNodeRequest(topic, tasks), controller).finally(() => writes.delete(topic));
    },
    // Only the closed connection tells the node to drop the tasks.
    giveUp: (topic) => writes.get(topic)?.abort(new Error("no answer within timeoutMs")),
    close: async () => nodes.abort(),
  };
}

function toNodeRequest(topic: string, tasks: readonly OutgoingTask[]): NodeRequest<string[]> {
  const read: NodeRequest<string[]>["read"] = ({ ids }) =>
    Array.isArray(ids) && ids.length === tasks.length ? (ids as string[]) : undefined;
  return { path: "tasks", body: tasksRequest(topic, tasks), read };
}

/**
 * Writes to Kafka, except that a write with an urgent task goes to a node, which can let it bypass a backlog (R32a).
 * The whole write does, so the tasks of a key keep their order. If no node takes it, Kafka gets it with the same ids.
 *
 * But if a node may have stored it, and the nodes are only slow, the write is repeated through them. A record that went
 * to Kafka would wait in the backlog, and could run long after the task has ended.
 */
export function urgentThroughNodes(
  settings: ClientSettings,
  kafka: Destination<OutgoingTask>,
): Destination<OutgoingTask> {
  const nodes = new Nodes(settings);
  const patienceMs = Math.ceil(Math.min(NODE_MS, settings.timeoutMs / 4));
  const isAlive = (): Promise<boolean> =>
    nodes.requestOnce({ path: "livez", read: () => true, timeoutMs: patienceMs }).catch(() => false);
  /** By topic, because a topic of another cell is always refused. */
  const pausedUntilMs = new Map<string, number>();
  return {
    ...kafka,
    async send(topic, tasks) {
      if (tasks.some(isUrgentTask) && performance.now() >= (pausedUntilMs.get(topic) ?? 0)) {
        const deadlineMs = performance.now() + patienceMs;
        let unclear: SendError | undefined;
        // Each failure of a node moves `nodes` on to the next one.
        for (let tries = 0; tries < settings.node.length && performance.now() < deadlineMs; tries++) {
          const request = { ...toNodeRequest(topic, tasks), timeoutMs: Math.ceil(deadlineMs - performance.now()) };
          try {
            return await nodes.requestOnce(request);
          } catch (error) {
            if (error instanceof SendError && error.mayBeStored && error.retriable) unclear = error;
          }
        }
        if (unclear !== undefined && (await isAlive())) throw unclear;
        pausedUntilMs.set(topic, performance.now() + NODE_PAUSE_MS);
      }
      return kafka.send(topic, tasks);
    },
    abort: () => nodes.abort(),
  };
}

/** kafkajs is loaded at the first send, so that a client of nodes does not load it. @throws ConfigurationError */
function throughKafka(settings: ClientSettings): Destination<OutgoingTask> {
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
