// Stands for your own code.
export declare const registryUrl: string;
export declare function handle(reference: string, what: unknown): Promise<void>;
