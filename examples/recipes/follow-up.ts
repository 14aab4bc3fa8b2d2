// Before you copy this, read docs/tasks/sending.md#follow-up-tasks
import { defineTasks, type TaskContext, type Task } from "vouch";

type Payment = { account: string; cents: number };
declare const bank: {
  charge(task: Task<Payment>, signal: AbortSignal): Promise<void>;
  has(reference: string): Promise<boolean>;
};

const sendReceipt = ({ payload }: Task<Payment>, { send }: TaskContext) => send("receipts", { to: payload.account });

export default defineTasks<Payment>({
  topic: "payments",
  onUnknown: "park",
  async execute(task, context) {
    await bank.charge(task, context.signal);
    await sendReceipt(task, context);
  },
  async check(task, context) {
    if (!(await bank.has(task.reference))) return "not-executed";
    await sendReceipt(task, context);
    return "executed";
  },
});
