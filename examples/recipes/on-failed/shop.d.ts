// Stands for your own code.
/** Runs a query and returns its rows, as the `sql` of postgres.js does. */
export declare function sql(text: TemplateStringsArray, ...values: unknown[]): Promise<object[]>;
export declare const orders: { shipUnlessRefunded(id: string, item: string): Promise<boolean> };
export declare const payments: {
  hasRefund(order: string): Promise<boolean>;
  refund(order: string, signal: AbortSignal): Promise<void>;
};
