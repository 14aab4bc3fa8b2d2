/** Payouts whose receiver notes each amount that it gets, in the file `paid` of the cell's folder. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { defineTasks, FailedForGood, NothingHappened } from "../../../src/index.ts";
import { readSetting } from "../../system/e2e/harness/tasks.ts";

export interface Payout {
  readonly cents: number;
  /** This many attempts fail. The second attempt follows after three seconds, and the third after an hour. */
  readonly fails?: number;
  readonly dies?: true;
}

const { folder, topics } = readSetting();

export default defineTasks<Payout>({
  topic: topics[0]!,
  onUnknown: "park",
  onError: "retry",
  retry: { attempts: 5, delaysMs: [3_000, 3_600_000] },
  execute({ id, payload: { cents, fails = 0, dies } }, { attempt }) {
    if (attempt <= fails) throw new NothingHappened("the bank is closed");
    if (dies) throw new FailedForGood("no such account");
    appendFileSync(join(folder, "paid"), `${id} ${cents}\n`);
  },
});
