/** One handler for each of `TOPICS`, which a deploy can change. There is no check, so a task in doubt is parked. */
import { defineTasks } from "vouch";
import payments from "../../releases/payments.ts";

export default process.env["TOPICS"]!.split(",").map((topic) =>
  defineTasks({ ...payments, topic, check: undefined, onError: "retry" }),
);
