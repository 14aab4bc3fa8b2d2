import tasks from "../../../examples/payments/tasks.ts";

export default { ...tasks, check: () => "not-executed" };
