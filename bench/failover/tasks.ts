/** The task module of the nodes. A node gives it its own library as "vouch", so it serves any commit. */
import { defineTasks } from "vouch";
import { JOB_VARIABLE, type Payload } from "../harness/job.ts";
import { Ledger } from "./ledger.ts";

export interface FailoverJob {
  readonly topic: string;
  readonly handlerMs: number;
  readonly ledgerFile: string;
  readonly isOrdered: boolean;
}

const { topic, handlerMs, ledgerFile, isOrdered } = JSON.parse(process.env[JOB_VARIABLE]!) as FailoverJob;
const ledger = new Ledger(ledgerFile);

export default defineTasks<Payload>({
  topic,
  startAt: "earliest",
  ...(isOrdered && { order: "key" as const, retry: { attempts: 5, delaysMs: [200] } }),
  onUnknown: "park",
  check: ({ payload }) => ledger.check(payload.n),
  // The effect comes halfway, so a kill leaves tasks in doubt with it and without it.
  async execute({ payload }) {
    ledger.start(payload.n);
    await Bun.sleep(handlerMs / 2);
    ledger.addEffect(payload.n);
    await Bun.sleep(handlerMs / 2);
    ledger.end(payload.n);
  },
});
