/** The route `POST /tasks`. It takes tasks from applications, and responds once Kafka has acknowledged them. */
import { isUserDefined } from "../../../tasks/definition/task-type.ts";
import type { SendQueue } from "../../../tasks/sending/send-queue.ts";
import { checkedTopic, type OutgoingTask } from "../../../tasks/sending/outgoing-task.ts";
import { idByRule } from "../../../tasks/sending/rule-id.ts";
import { knownFields, SendError } from "../../../tasks/sending/send-error.ts";
import { requestedTasks } from "../../../tasks/sending/tasks-request.ts";
import { isAbandoned } from "../http/abandoned.ts";
import { parseObject } from "../http/action-request.ts";
import { readBody } from "../http/body.ts";
import { json, requireTopic, type Route } from "../http/route.ts";
import { TopicRefusedError } from "../../../util/errors.ts";
import type { NodeWith } from "../node-handle.ts";

interface RouteContext {
  readonly node: NodeWith<"names" | "options">;
  readonly sendQueue: SendQueue<OutgoingTask>;
}

const BODY_BYTES_MAX = 4_000_000;
/** The time limit of the write. It is below the 10 s after which the port closes an idle connection. */
const STORE_MS = 7_000;

export const tasksRoute: Route<RouteContext> = {
  path: "/tasks",
  usage: "/tasks",
  access: "act",
  forClients: true,
  // No rate limit is needed, because the queue limits the bytes that wait.
  unlimited: true,
  async respond(call, { node, sendQueue }) {
    const bytes = await readBody(call.request, BODY_BYTES_MAX);
    const body = parseObject(bytes);
    try {
      const topic = checkedTopic(knownFields("the body", body, ["topic", "tasks"])["topic"]);
      const failureTopics = node.options.tasks.flatMap((each) => (isUserDefined(each) ? [] : each.topic));
      requireTopic(
        topic,
        node.names.topics.filter((name) => !failureTopics.includes(name)),
      );
      const tasks = requestedTasks(body["tasks"], bytes, topic);
      const type = node.options.tasks.find((each) => each.topic === topic);
      const ids = tasks.map((task) => idByRule(task, type));
      await sendQueue.send(topic, tasks, STORE_MS, () => isAbandoned(call));
      return json({ ids });
    } catch (error) {
      if (!(error instanceof SendError)) throw error;
      const { message } = error.cause instanceof Error ? error.cause : error;
      return json({ error: message, mayBeStored: error.mayBeStored }, statusOf(error));
    }
  },
};

function statusOf({ code, cause }: SendError): number {
  if (code === "usage") return 400;
  if (cause instanceof TopicRefusedError) return 404;
  return code === "task-log" ? 422 : 503;
}
