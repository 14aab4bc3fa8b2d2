// Stands for your own code.
export declare function sendInvoice(customer: string): Promise<void>;
