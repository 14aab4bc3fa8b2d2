/** The payload "pill" kills each process that decodes it. Each call of `onFailed` is a line in the ledger. */
import { appendFileSync, existsSync, writeFileSync } from "node:fs";
import { defineTasks, FailedForGood } from "vouch";

const { LEDGER: ledger = "", TOPIC: topic = "" } = process.env;

export default defineTasks<string>({
  topic,
  onUnknown: "park",
  onError: "retry",
  async decode({ value }) {
    const { name } = JSON.parse(String(value));
    await Bun.sleep(1);
    if (name === "pill") process.kill(process.pid, "SIGKILL");
    return name;
  },
  execute: ({ payload }) => (payload === "kills-call" ? Promise.reject(new FailedForGood("sold out")) : Bun.sleep(100)),
  onFailed({ id, payload }) {
    if (id === "kills-call" && !existsSync(`${ledger}.killed`)) {
      writeFileSync(`${ledger}.killed`, "");
      process.kill(process.pid, "SIGKILL");
    }
    appendFileSync(ledger, `${JSON.stringify({ id, name: payload ?? "no payload" })}\n`);
  },
});
