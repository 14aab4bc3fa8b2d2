import tasks from "../../../examples/accounts/tasks.ts";

export default { ...tasks, order: undefined, limits: undefined };
