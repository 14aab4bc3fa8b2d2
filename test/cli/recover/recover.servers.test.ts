/** `vouch recover` on real servers. Each loss has one coordinator here, and the other in `more-losses.long.test.ts`. */
import { test } from "bun:test";
import { endedTasks } from "./ended-tasks.ts";
import { lostRecords, recreatedTopic } from "./stories.ts";

test.concurrent(
  "a topic is created again: its new tasks and the old delayed ones run once, and all ids stay known [long]",
  () => recreatedTopic("kafka"),
);

test.concurrent("ZooKeeper loses the cell: it goes on from its commits [long]", () =>
  lostRecords("zookeeper", { offsets: "kept" }),
);

test.concurrent("the cell's topic and the group's offsets are lost: no finished task runs again [long]", () =>
  lostRecords("kafka", { offsets: "lost" }),
);

test.concurrent("without offsets, no dead, closed or cancelled task runs, although an unfinished one lies before", () =>
  endedTasks("kafka", { hasCheck: true, hasOpenTask: true }),
);
