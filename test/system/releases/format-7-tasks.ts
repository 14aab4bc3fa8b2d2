/** A sixth task module, for releases since 0.6.0: one topic has an `onFailed`, and one has stretched waits. */
import { appendFileSync } from "node:fs";
import { defineTasks, FailedForGood, NothingHappened } from "vouch";
import payments, { type Payment } from "./payments.ts";

const { LEDGER: ledger = "", STAGE: stage, TOPIC: topic = "" } = process.env;
const WAIT_MS = 240_000;

function book(name: string, id: string): void {
  appendFileSync(ledger, `${JSON.stringify({ name, id })}\n`);
}

export default [
  defineTasks<Payment>({
    ...payments,
    topic: `${topic}-refunded`,
    async onFailed({ id, payload, outcome }, { send }) {
      const { name } = payload!;
      await send(`${topic}-refunded`, { name: `refund of ${name}` });
      if (stage === "release") {
        if (name.startsWith("call-waits")) throw new NothingHappened("the shop is closed", { retryAfterMs: WAIT_MS });
        if (name === "call-fails") throw new FailedForGood("no such order");
      }
      book(`${name} is ${outcome}`, `notice of ${id}`);
    },
  }),
  defineTasks<Payment>({
    topic: `${topic}-stretched`,
    onUnknown: "park",
    onError: "retry",
    retry: { attempts: 2, delaysMs: [WAIT_MS] },
    execute({ id, payload: { name } }, { attempt }) {
      if (stage !== "release") return book(`${name} in attempt ${attempt}`, id);
      console.log(`is refused: ${name}`);
      throw Object.assign(new Error("connect ECONNREFUSED 127.0.0.1:1"), { code: "ECONNREFUSED" });
    },
  }),
];
