/** Tasks that succeed, die, are parked or keep retrying, as their names say, and a schedule that is due each minute. */
import { defineTasks, FailedForGood, OutcomeUnknown } from "vouch";

const { TOPIC: topic = "" } = process.env;

export default [
  defineTasks<{ readonly name: string }>({
    topic,
    onUnknown: "park",
    retry: { attempts: 5, delaysMs: [3_600_000] },
    schedules: { interest: { cron: "* * * * *", payload: { name: "paid" } } },
    execute({ payload: { name } }) {
      if (name === "dead") throw new FailedForGood("no such account");
      if (name === "retrying") throw new Error("the bank is down");
    },
    check: () => "not-executed",
  }),
  defineTasks({
    topic: `${topic}-mails`,
    onUnknown: "park",
    execute() {
      throw new OutcomeUnknown("no answer from the mail server");
    },
  }),
];
