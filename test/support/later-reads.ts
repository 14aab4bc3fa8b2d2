/** Counts what nodes read of partition 0 of `<topic>.later`. */
import type { DirectTopic, TaskLog, TaskRecord } from "../../src/backends/task-log/task-log.ts";
import { sizeOf } from "../../src/node/operations/lists/node-share.ts";

export class LaterReads {
  reads = 0;
  /** Waiting tasks that were read for the first time, and the size of their records. */
  tasks = 0;
  taskBytes = 0;
  recordsAgain = 0;
  #end = 0;

  /** Returns `log` with counted reads. `reader` makes these reads. */
  watch(log: TaskLog, reader: Pick<TaskLog, "journal"> = log): TaskLog {
    return {
      consumer: (options) => log.consumer(options),
      producer: () => log.producer(),
      admin: () => log.admin(),
      journal: (topic) => (topic.endsWith(".later") ? this.#counted(reader.journal(topic)) : log.journal(topic)),
      close: () => log.close(),
    };
  }

  #counted(topic: DirectTopic): DirectTopic {
    return {
      append: (values) => topic.append(values),
      ends: (partition) => topic.ends(partition),
      close: () => topic.close(),
      read: async (position, maxWaitMs, bytesMax, partition = 0) => {
        const part = await topic.read(position, maxWaitMs, bytesMax, partition);
        if (partition !== 0) return part;
        this.reads++;
        for (const record of part.records) this.#count(record);
        return part;
      },
    };
  }

  #count(record: TaskRecord): void {
    if (record.offset < this.#end) this.recordsAgain++;
    else if (record.value !== null) {
      this.tasks++;
      this.taskBytes += sizeOf(record);
    }
    this.#end = Math.max(this.#end, record.offset + 1);
  }
}
