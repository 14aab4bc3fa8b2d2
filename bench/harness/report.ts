/** Statistics and output that all benchmarks share. */
import { cpus } from "node:os";

const [processor] = cpus();
export const machine = {
  processor: processor?.model ?? "unknown",
  cores: cpus().length,
  bun: Bun.version,
  platform: process.platform,
};
export const machineText = `${machine.processor}, ${machine.cores} cores, Bun ${machine.bun}`;

export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

/** Progress goes to standard error, so that standard output has only the results. */
export function say(text: string): void {
  process.stderr.write(`${text}\n`);
}

export function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}

export function median(numbers: readonly number[]): number {
  if (numbers.length === 0) return Number.NaN;
  const sorted = numbers.toSorted((left, right) => left - right);
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
}

/** The smallest of the numbers that `percent` of them do not exceed. */
export function percentile(numbers: ArrayLike<number>, percent: number): number {
  return Float64Array.from(numbers).sort()[Math.ceil((numbers.length * percent) / 100) - 1] ?? Number.NaN;
}

export function spreadOf(numbers: readonly number[]): Spread {
  return { median: median(numbers), min: Math.min(...numbers), max: Math.max(...numbers) };
}

/** Without `digits`, small numbers get more decimals than large ones. */
export function numberText(value: number, digits = Math.abs(value) >= 100 ? 0 : Math.abs(value) >= 1 ? 1 : 2): string {
  return value.toLocaleString("en", { minimumFractionDigits: digits, maximumFractionDigits: digits });
}

export function spreadText(numbers: readonly number[], digits?: number): string {
  const { median: middle, min, max } = spreadOf(numbers);
  const range = numbers.length > 1 ? ` (${numberText(min, digits)} to ${numberText(max, digits)})` : "";
  return numberText(middle, digits) + range;
}

/** A table in Markdown. The first row has the headings. */
export function tableText(rows: readonly (readonly string[])[]): string {
  const [headings = [], ...body] = rows;
  const widths = headings.map((_, column) => Math.max(3, ...rows.map((row) => row[column]!.length)));
  const lines = [headings, widths.map((width) => "-".repeat(width)), ...body];
  return lines.map((row) => `| ${row.map((cell, column) => cell.padEnd(widths[column]!)).join(" | ")} |`).join("\n");
}

export async function writeReport(file: string | undefined, report: unknown): Promise<void> {
  if (file !== undefined) await Bun.write(file, `${JSON.stringify(report, undefined, 2)}\n`);
}
