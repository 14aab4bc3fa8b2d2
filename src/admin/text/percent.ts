/** Writes a task's progress in percent. Only the fraction 1 is "100 %". */
export function percentText({ fraction }: { readonly fraction: number }): string {
  return `${Math.min(Math.round(100 * fraction), fraction < 1 ? 99 : 100)} %`;
}
