/** Two topics whose tasks all fail. With `ON_FAILED`, each call of `onFailed` is a line in the ledger. */
import { appendFileSync, existsSync, writeFileSync } from "node:fs";
import { defineTasks, FailedForGood, type TaskFailure } from "vouch";

const { LEDGER, TOPIC, ON_FAILED } = process.env;

function killOnce(name: string): void {
  if (existsSync(`${LEDGER}.${name}`)) return;
  writeFileSync(`${LEDGER}.${name}`, "");
  process.kill(process.pid, "SIGKILL");
}

function onFailed({ id, payload, outcome }: TaskFailure<{ name: string }>): void {
  if (payload!.name === "kills-call") killOnce(payload!.name);
  appendFileSync(LEDGER!, `${JSON.stringify({ name: payload!.name, id, outcome })}\n`);
}

export default [TOPIC!, `${TOPIC}-more`].map((topic) =>
  defineTasks<{ name: string }>({
    topic,
    onUnknown: "park",
    onError: "retry",
    startAt: "earliest",
    execute({ payload }) {
      if (payload.name === "kills-task") killOnce(payload.name);
      throw new FailedForGood("sold out");
    },
    ...(ON_FAILED === "true" && { onFailed }),
  }),
);
