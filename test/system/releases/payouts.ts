/**
 * Payouts whose bank is the file `LEDGER`, with a line for each request and each booking. The beginning of a task's id
 * says what the bank does with it. With `ON_UNKNOWN=execute` there is no check.
 */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { defineTasks, FailedForGood, NothingHappened, OutcomeUnknown } from "vouch";

const { LEDGER: ledger = "", TOPIC: topic = "", ON_UNKNOWN: onUnknown = "park" } = process.env;
const lineOf = (name: string, id: string): string => `${JSON.stringify({ name, id })}\n`;
const has = (name: string, id: string): boolean => readFileSync(ledger).includes(lineOf(name, id));
const book = (name: string, id: string): void => appendFileSync(ledger, lineOf(name, id));

async function execute({ id }: { readonly id: string }): Promise<void> {
  const [kind] = id.split("-");
  const isFirst = !has("request", id);
  book("request", id);
  await Bun.sleep(40);
  if (kind === "refused" && !existsSync(`${ledger}.reopened`)) throw new FailedForGood("the account is closed");
  if (kind === "busy" && isFirst) throw new NothingHappened("the bank is busy");
  if (kind === "vanished" && isFirst) throw new OutcomeUnknown("the request was lost");
  book("payout", id);
  await Bun.sleep(40);
  if ((kind === "lost" || kind === "hidden") && isFirst) throw new OutcomeUnknown("the answer was lost");
}

function check({ id }: { readonly id: string }): "unknown" | "executed" | "not-executed" {
  if (/^(hidden|vanished)-/.test(id)) return "unknown";
  return has("payout", id) ? "executed" : "not-executed";
}

export default [
  defineTasks({
    topic,
    ...(onUnknown === "execute" ? { onUnknown, onError: "unknown" } : { onUnknown: "park", check }),
    retry: { attempts: 30, delaysMs: [200] },
    execute,
    async onFailed({ id, outcome }, { send }) {
      if (outcome === "dead") await send(`${topic}-credits`, id);
    },
  }),
  defineTasks<string>({
    topic: `${topic}-credits`,
    onUnknown: "park",
    execute: ({ payload }) => book("credit", payload),
    check: ({ payload }) => (has("credit", payload) ? "executed" : "not-executed"),
  }),
];
