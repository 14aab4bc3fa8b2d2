/**
 * Returns the last integer from `low` on and below `high` for which `holds` is true, if it is true up to some number
 * and false after it. It takes `low` as true and `high` as false, and asks about neither.
 */
export async function bisect(low: number, high: number, holds: (value: number) => Promise<boolean>): Promise<number> {
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (await holds(middle)) low = middle;
    else high = middle;
  }
  return low;
}
