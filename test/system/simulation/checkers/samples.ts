/** R33: a node tests a check only on its own successes, and only a few times. */
import type { Observer, World } from "../observer.ts";
import { topicOf } from "../partition-numbers.ts";
import { violated } from "./checker.ts";

/** A sample has the token of a run that has succeeded in the same process, and waits for the topic's last sample. */
export function samplesFollowSuccesses(world: World): Observer {
  /** By process and topic: the sample that has not answered, and when its time limit ends. */
  const running = new Map<string, { check: number; until: number }>();
  return {
    onHistory(event) {
      if (event.type === "sample-end")
        for (const [name, { check }] of running) if (check === event.check) running.delete(name);
      if (event.type !== "sample-start") return;
      const { node, pid, taskId, epoch, grantNumber, at, check } = event;
      const hasSucceeded = (world.runsByTask.get(taskId) ?? []).some(
        (run) => run.pid === pid && run.outcome === "success" && run.epoch === epoch && run.grantNumber === grantNumber,
      );
      if (!hasSucceeded) violated("R33", `${node} samples ${taskId} at ${at}, but not with the token of its success`);
      const name = `${pid} ${topicOf(event.partition, world.settings)}`;
      if (at < (running.get(name)?.until ?? 0)) violated("R33", `${node} has two samples of a topic at ${at}`);
      running.set(name, { check, until: at + 0.98 * world.settings.timing.checkTimeoutMs });
    },
  };
}
