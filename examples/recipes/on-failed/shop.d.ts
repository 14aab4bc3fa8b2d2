// Stands for your own code.
import type { SQL } from "bun";

export declare const sql: SQL;
export declare const orders: { shipUnlessRefunded(id: string, item: string): Promise<boolean> };
export declare const payments: {
  hasRefund(order: string): Promise<boolean>;
  refund(order: string, signal: AbortSignal): Promise<void>;
};
