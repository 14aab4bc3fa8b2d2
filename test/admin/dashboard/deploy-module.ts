/** Payments with a check. Under the bad release, the handler returns without paying. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { EffectReader, EffectWriter } from "../../../src/cli/demo/effect-record.ts";
import { defineTasks } from "../../../src/index.ts";
import { FILES, gateFile, readSetting } from "../../system/e2e/harness/tasks.ts";

const { node, folder, topics } = readSetting();
const isBadRelease = existsSync(gateFile(folder, "bad-release"));
const writer = new EffectWriter(join(folder, FILES.effects));
const reader = new EffectReader(join(folder, FILES.effects));
const paid = new Set<string>();

/** Only the first topic has a check. */
export default topics.map((topic, index) =>
  defineTasks({
    topic,
    onUnknown: "park",
    onError: "retry",
    execute({ id }, { token }) {
      if (!isBadRelease) writer.append({ kind: "effect", taskId: id, node, pid: process.pid, token: token.toString() });
    },
    ...(index === 0 && {
      check({ id }) {
        for (const { taskId } of reader.readNew()) paid.add(taskId);
        return paid.has(id) ? "executed" : "not-executed";
      },
    }),
  }),
);
