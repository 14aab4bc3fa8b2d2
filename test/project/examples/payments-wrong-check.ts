/** The check asks no provider. It finds nothing, or with `FINDS=own` what its own process has seen succeed. */
import tasks from "../../../examples/payments/tasks.ts";

const found = new Set<string>();

export default {
  ...tasks,
  async execute(task, context) {
    await tasks.execute(task, context);
    if (process.env["FINDS"] === "own") found.add(task.reference);
  },
  check: ({ reference }) => (found.has(reference) ? "executed" : "not-executed"),
};
