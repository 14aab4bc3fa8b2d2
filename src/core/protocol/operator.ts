/** Who has ordered an action, and why. Both are the operator's own words: they are only stored and shown. */
export interface Operator {
  readonly by: string;
  readonly why?: string;
}

/** Picks the two fields from a request, a marker or a decision. */
export function operatorOf({ by, why }: { readonly by: string; readonly why?: unknown }): Operator {
  return typeof why === "string" ? { by, why } : { by };
}

/** An operator has triggered a schedule. */
export interface Trigger extends Operator {
  /** When that was, in ISO 8601, by the clock of the node. */
  readonly at: string;
}

/** Returns undefined unless the stored `value` has this shape. */
export function parseTrigger(value: unknown): Trigger | undefined {
  const { by, why, at } = (value ?? {}) as Partial<Trigger>;
  const isValid = typeof by === "string" && typeof at === "string" && !Number.isNaN(Date.parse(at));
  return isValid ? { ...operatorOf({ by, why }), at } : undefined;
}
