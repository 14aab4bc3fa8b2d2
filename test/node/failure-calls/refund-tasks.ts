/** Every order fails for good, and `onFailed` sends its refund. Each refund is a line in the ledger. */
import { appendFileSync, existsSync } from "node:fs";
import { defineTasks, FailedForGood, NothingHappened } from "vouch";
import { findsOnlySuccesses } from "../../support/checks.ts";

const { LEDGER: ledger = "", TOPIC: topic = "" } = process.env;

export default [
  defineTasks({
    topic,
    onUnknown: "park",
    startAt: "earliest",
    effectSettleMs: 2_000,
    execute: () => Promise.reject(new FailedForGood("sold out")),
    check: findsOnlySuccesses,
    async onFailed({ id }, { send, attempt }) {
      if (id.startsWith("call-waits") && attempt === 1) throw new NothingHappened("closed", { retryAfterMs: 5_500 });
      if (id.startsWith("call-fails") && !existsSync(`${ledger}.repaired`)) throw new FailedForGood("no such table");
      await send(`${topic}-refunds`, id);
      if (id.startsWith("call-repeats") && !existsSync(`${ledger}.repaired`))
        throw new NothingHappened("closed", { retryAfterMs: 5_500 });
    },
  }),
  // The check looks for the refund's own id, so a second refund of an order would show.
  defineTasks<string>({
    topic: `${topic}-refunds`,
    onUnknown: "park",
    startAt: "earliest",
    effectSettleMs: 2_000,
    execute: ({ id, payload: name }) => appendFileSync(ledger, `${JSON.stringify({ name, id })}\n`),
    check: async ({ id }) => ((await Bun.file(ledger).text()).includes(`"${id}"`) ? "executed" : "not-executed"),
  }),
];
