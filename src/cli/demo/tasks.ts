/**
 * The task definition that the nodes of `vouch demo` run: the handler sleeps and appends to the effect log, and the
 * check looks there. Environment variables name that file and the node, because a task module takes no parameters.
 */
import { defineTasks, type TaskDefinition } from "../../tasks/definition/define.ts";
import { VouchError } from "../../util/errors.ts";
import { EffectReader, EffectWriter } from "./effect-record.ts";
import { DEMO_TOPIC } from "./plan.ts";

export const RECORD_ENVIRONMENT = "DEMO_EFFECT_RECORD";
export const NODE_ENVIRONMENT = "DEMO_NODE";

interface DemoPayload {
  readonly id: string;
  readonly ms: number;
}

export function demoTasks(environment: Readonly<Record<string, string | undefined>>): TaskDefinition<DemoPayload> {
  const path = environment[RECORD_ENVIRONMENT];
  const node = environment[NODE_ENVIRONMENT];
  if (path === undefined || node === undefined) {
    throw new VouchError(
      "task-module",
      `the demo's tasks need ${RECORD_ENVIRONMENT} and ${NODE_ENVIRONMENT}; run "demo"`,
    );
  }
  const writer = new EffectWriter(path);
  const reader = new EffectReader(path);
  const done = new Set<string>();
  return defineTasks<DemoPayload>({
    topic: DEMO_TOPIC,
    onUnknown: "park",
    async execute(task, context) {
      const { id, ms } = task.payload;
      const line = { taskId: id, node, pid: process.pid, token: context.token.toString() };
      writer.append({ ...line, kind: "start" });
      await Bun.sleep(ms);
      // After an abort, another node may run this task. So this handler must not have its effect any more.
      context.signal.throwIfAborted();
      writer.append({ ...line, kind: "effect" });
    },
    check(task) {
      for (const { kind, taskId } of reader.readNew()) if (kind === "effect") done.add(taskId);
      return done.has(task.payload.id) ? "executed" : "not-executed";
    },
  });
}
