/** Payments and their receipts, which go into the file `LEDGER`. While `LEDGER.broken` exists, some are not paid. */
import { appendFileSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { defineTasks, type Task } from "vouch";

const { LEDGER = "", TOPIC = "", HAS_BANK = "yes" } = process.env;
const RECEIPTS = `${TOPIC}-receipts`;
const BANK = `${LEDGER}.bank`;
mkdirSync(BANK, { recursive: true });

/** Without the bank's files, which would be too many for a large test. */
const paidHere = new Set<string>();

type Payment = Task<{ name: string }>;

const fileOf = ({ reference }: Payment): string => `${BANK}/${encodeURIComponent(reference)}`;
const note = (name: string, id: string): void => appendFileSync(LEDGER, `${JSON.stringify({ name, id })}\n`);

export default [
  defineTasks<Payment["payload"]>({
    topic: TOPIC,
    onUnknown: "park",
    startAt: "earliest",
    effectSettleMs: 0,
    async execute(task, { send }) {
      const { name } = task.payload;
      if (name.startsWith("bad") && existsSync(`${LEDGER}.broken`)) return;
      note(name, task.id);
      if (HAS_BANK === "no") return void paidHere.add(task.reference);
      writeFileSync(fileOf(task), "");
      await send(RECEIPTS, { name: `receipt of ${name}` });
    },
    async check(task, { send }) {
      if (paidHere.has(task.reference)) return "executed";
      if (!existsSync(fileOf(task))) return "not-executed";
      await send(RECEIPTS, { name: `receipt of ${task.payload.name}` });
      return "executed";
    },
    onFailed: ({ id }) => note("refund", id),
  }),
  defineTasks<Payment["payload"]>({
    topic: RECEIPTS,
    onUnknown: "park",
    startAt: "earliest",
    effectSettleMs: 0,
    execute(task) {
      note(task.payload.name, task.id);
      writeFileSync(fileOf(task), "");
    },
    check: (task) => (existsSync(fileOf(task)) ? "executed" : "not-executed"),
  }),
];
