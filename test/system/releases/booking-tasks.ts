/** Payments that a provider books late. A run is a line in the file `LEDGER`, and the test books all by a second file. */
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { defineTasks } from "vouch";

const { LEDGER: ledger = "", TOPIC: topic = "" } = process.env;
const isBooked = (): boolean => existsSync(`${ledger}.booked`);

export default defineTasks<string>({
  topic,
  startAt: "earliest",
  onUnknown: "park",
  effectSettleMs: 25_000,
  async execute({ id, payload }) {
    appendFileSync(ledger, `${JSON.stringify({ name: payload, id })}\n`);
    while (!isBooked()) await setTimeout(100);
  },
  check: ({ id }) => (isBooked() && id.startsWith("pay-") ? "executed" : "not-executed"),
});
