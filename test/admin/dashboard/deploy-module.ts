/** Payments with a check. Under the bad release, the handler returns without paying. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { EffectReader, EffectWriter } from "../../../src/cli/demo/effect-record.ts";
import { defineTasks, FailedForGood, NothingHappened } from "../../../src/index.ts";
import { FILES, gateFile, readSetting } from "../../system/e2e/harness/tasks.ts";

export interface Payment {
  readonly ms?: number;
  /** The receiver refuses the first attempt, or all. */
  readonly refused?: "once" | "for good";
}

const { node, folder, topics } = readSetting();
const isBadRelease = existsSync(gateFile(folder, "bad-release"));
const writer = new EffectWriter(join(folder, FILES.effects));
const reader = new EffectReader(join(folder, FILES.effects));
const paid = new Set<string>();

/** Only the first topic has a check. */
export default topics.map((topic, index) =>
  defineTasks<Payment>({
    topic,
    onUnknown: "park",
    onError: "retry",
    async execute({ id, payload: { ms = 0, refused } }, { token, attempt }) {
      const line = { taskId: id, node, pid: process.pid, token: token.toString() };
      if (refused === "for good") throw new FailedForGood("no such account");
      if (refused === "once" && attempt === 1) throw new NothingHappened("busy");
      if (!isBadRelease) writer.append({ ...line, kind: "effect" });
      if (ms > 0) await Bun.sleep(ms);
    },
    ...(index === 0 && {
      check({ id }) {
        for (const { taskId } of reader.readNew()) paid.add(taskId);
        return paid.has(id) ? "executed" : "not-executed";
      },
    }),
  }),
);
