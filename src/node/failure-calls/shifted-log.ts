/** Gives lists, searches and actions the same offsets of calls as the consumer has. See `recreated-topics.ts`. */
import type { DirectTopic, TaskAdmin, TaskLog } from "../../backends/task-log/task-log.ts";
import type { RecreatedTopics } from "./recreated-topics.ts";
import { type Shift, withMethods } from "./shift.ts";
import { shiftedConsumer } from "./shifted-consumer.ts";

export function shiftedLog(log: TaskLog, recreated: RecreatedTopics): TaskLog {
  return withMethods(log, {
    consumer: (options) => shiftedConsumer(log.consumer(options), options.topics, recreated),
    admin: () => shiftedAdmin(log.admin(), recreated),
    journal(topic, ...more) {
      const direct = log.journal(topic, ...more);
      return recreated.mayContinue(topic) ? shiftedTopic(direct, () => recreated.shiftOf(topic)) : direct;
    },
  });
}

function shiftedAdmin(admin: TaskAdmin, recreated: RecreatedTopics): TaskAdmin {
  return withMethods(admin, {
    logEnds: async (topic) => (await admin.logEnds(topic)).map((end) => end + recreated.shiftOf(topic).base),
    groupOffsets: async (group, topic) =>
      (await admin.groupOffsets(group, topic)).map((each) => recreated.shiftOf(topic).groupOffset(each)),
    groupCommits: async (group, needed) =>
      (await admin.groupCommits(group, needed)).flatMap((commit) => {
        const shift = recreated.shiftOf(commit.topic);
        return shift.isOutdated(commit.metadata) ? [] : { ...commit, position: commit.position + shift.base };
      }),
  });
}

function shiftedTopic(topic: DirectTopic, currentShift: () => Shift): DirectTopic {
  return {
    unshifted: topic,
    append: async (values) => (await topic.append(values)) + currentShift().base,
    ends: async (partition) => currentShift().ends(await topic.ends(partition)),
    close: () => topic.close(),
    async read(position, ...more) {
      const shift = currentShift();
      if (shift.base === 0) return topic.read(position, ...more);
      const part = shift.ends(await topic.read(shift.toKafkaOffset(position), ...more));
      if (position < shift.base) return { ...part, records: [], next: position };
      return { ...part, records: shift.records(part.records), next: part.next + shift.base };
    },
  };
}
