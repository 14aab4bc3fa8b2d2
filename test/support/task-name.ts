import type { Task } from "../../src/api/define.ts";

/** Tests do not know the topic id in a default task id, so they name such a task by its position. */
export function taskName({ topic, partition, offset, id }: Task<unknown>): string {
  return id.startsWith(`${topic}@`) ? `${topic}:${partition}:${offset}` : id;
}
