/** Three topics for the lives of one id. `LEDGER` gets a line for each call, and files beside it control the service. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { defineTasks, FailedForGood, OutcomeUnknown } from "vouch";
import { QUICK_RETRY } from "../../../support/retry.ts";

const { LEDGER: ledger = "", TOPIC: topic = "" } = process.env;
const lineOf = (name: string, id: string): string => `${JSON.stringify({ name, id })}\n`;
const note = (name: string, id: string): void => appendFileSync(ledger, lineOf(name, id));
const has = (name: string, id: string): boolean => readFileSync(ledger, "utf8").includes(lineOf(name, id));
const common = {
  onUnknown: "park",
  onError: "retry",
  startAt: "earliest",
  retry: QUICK_RETRY,
  effectSettleMs: 2_000,
} as const;

function callService(): void {
  if (!existsSync(`${ledger}.up`)) throw new Error("HTTP 503", { cause: new Response(null, { status: 503 }) });
}

export default [
  defineTasks({
    ...common,
    topic,
    execute({ id }) {
      note("paid", id);
      throw new OutcomeUnknown("the answer was lost");
    },
  }),
  defineTasks({
    ...common,
    topic: `${topic}-charges`,
    execute({ id }) {
      note("tried", id);
      callService();
      note("charged", id);
    },
    async check({ id }) {
      // Until then, the task waits in its partition.
      while (!existsSync(`${ledger}.answers`)) await Bun.sleep(50);
      callService();
      return has("charged", id) ? "executed" : "not-executed";
    },
  }),
  defineTasks({
    ...common,
    topic: `${topic}-orders`,
    execute({ id }) {
      if (has("refused", id)) return note("shipped", id);
      note("refused", id);
      throw new FailedForGood("sold out");
    },
    onFailed: ({ id }) => note("refunded", id),
  }),
];
