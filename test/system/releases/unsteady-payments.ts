/**
 * Payments to a bank that fails, for nodes of the last release and of today. A payment's name begins with what goes wrong
 * in its first attempt. The bank shows a late payment only after `LATE_MS`.
 */
import { appendFileSync, readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { defineTasks, NothingHappened } from "vouch";
import features from "./features.ts";
import type { Payment } from "./payments.ts";

const { LEDGER: ledger = "", TOPIC: topic = "" } = process.env;
const ANSWER_MS = 300;
const LATE_MS = 25_000;

const unchecked = defineTasks<Payment>({
  topic: `${topic}-unchecked`,
  onUnknown: "park",
  onError: "unknown",
  retry: { attempts: 30, delaysMs: [1_000] },
  async execute({ id, payload: { name } }, { attempt }) {
    const fault = attempt === 1 ? name.split("-")[0] : "none";
    if (fault === "refused") throw new NothingHappened("the account is locked");
    if (fault === "unsent") throw new Error("HTTP 500");
    const shownAtMs = Date.now() + (fault === "late" ? LATE_MS : 0);
    appendFileSync(ledger, `${JSON.stringify({ name, id, shownAtMs })}\n`);
    await setTimeout(ANSWER_MS);
    if (fault === "late" || fault === "booked") throw new Error("HTTP 504");
  },
});

const { onError: _, ...paying } = unchecked;
const checked = defineTasks<Payment>({
  ...paying,
  topic,
  check({ id }) {
    const payments = Bun.JSONL.parse(readFileSync(ledger)) as { id: string; shownAtMs: number }[];
    return payments.some((each) => each.id === id && each.shownAtMs <= Date.now()) ? "executed" : "not-executed";
  },
});

/** Today's nodes find out that this check never sees a payment, and store that. */
const blind = defineTasks<Payment>({
  ...checked,
  topic: `${topic}-blind`,
  effectSettleMs: 0,
  check: () => "not-executed",
});

const inOrder = defineTasks<Payment>({ ...checked, topic: `${topic}-in-order`, order: "key" });

export default [checked, inOrder, unchecked, blind, ...features];
