/** `payments.ts` with a schedule that is rarely due. */
import payments from "./payments.ts";

export default { ...payments, schedules: { leap: { cron: "0 3 29 2 *", payload: { name: "interest" } } } };
