import { expect, test } from "bun:test";
import { loadNodeConfig } from "../../../src/config/node-config.ts";
import type { CellTopic } from "../../../src/backends/coordinator/coordinator.ts";
import type { OpenedTopic } from "../../../src/node/topics/opened-topic.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { assemble, type Dependencies } from "../../../src/node/lifecycle/assemble.ts";

test.each<[flags: string[], definition: object, expected: number]>([
  [[], {}, 3_600_000],
  [["--outage-max-ms", "0"], {}, 0],
  [["--outage-max-ms", "5000"], {}, 5_000],
  [["--outage-max-ms", "5000"], { outageMaxMs: 0 }, 0],
])("with the flags %j and the definition %j, the core gets an outageMaxMs of %d", (flags, definition, expected) => {
  const { config } = loadNodeConfig({ argv: ["--data-dir", "unused", ...flags], environment: {} });
  const exported = { topic: "orders", onUnknown: "park", execute() {}, ...definition };
  const tasks = resolveTasks([{ name: "test", exported }], config);
  const { topicSettings } = assemble(config, tasks, () => undefined, { self: { wallMs: Date.now } } as Dependencies);
  expect(topicSettings({ topic: "orders" } as CellTopic, { task: tasks[0] } as OpenedTopic).outageMaxMs).toBe(expected);
});
