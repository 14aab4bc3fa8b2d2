/** The rows of the table, how some are chosen, and the table's text. */
import { UsageError } from "../harness/options.ts";
import { median, numberText, sum, tableText } from "../harness/report.ts";
import { CALL_ROWS } from "./call-rows.ts";
import type { Contestant } from "./driver.ts";
import { IDLE_REQUESTS, OPERATOR_ROWS } from "./operator-rows.ts";
import type { Row } from "./row.ts";
import { TASK_ROWS } from "./task-rows.ts";
import type { Figure } from "./trial.ts";
import { URGENT_ROWS } from "./urgent-rows.ts";

const USUAL_ROWS = [...CALL_ROWS, ...TASK_ROWS, ...URGENT_ROWS, ...OPERATOR_ROWS];

export const ROWS: readonly Row[] = [
  ...USUAL_ROWS,
  ...rowsNamed(["run.1", "run.10000", "start.3"], USUAL_ROWS).map((row): Row => ({
    ...row,
    name: `coordinator.${row.name}`,
    text: `\`${row.name}\` with \`--coordinator kafka\``,
    peers: [],
    setting: { coordinator: "kafka" },
  })),
  ...[IDLE_REQUESTS, ...rowsNamed(["wait.1", "status.1", "cancel.1", "run.1", "run.10000"], USUAL_ROWS)].map(
    (row): Row => ({
      ...row,
      name: `distant.${row.name}`,
      text: row === IDLE_REQUESTS ? row.text : `\`${row.name}\` with a server that is 10 ms away`,
      peers: row.peers.includes("kafkajs") ? ["kafkajs"] : row.peers,
      setting: { isDistant: true },
    }),
  ),
];

/** "wait" chooses "wait.1" and "wait.100", but "wait.1" only itself. */
export function rowsNamed(names: readonly string[], rows: readonly Row[]): readonly Row[] {
  const isChosen = (row: Row, name: string): boolean => `${row.name}.`.startsWith(`${name}.`);
  const unknown = names.find((name) => !rows.some((row) => isChosen(row, name)));
  if (unknown === undefined) return rows.filter((row) => names.some((name) => isChosen(row, name)));
  const known = rows.map(({ name }) => name).join(", ");
  throw new UsageError(`expected some of the rows ${known}; got ${JSON.stringify(unknown)}`);
}

export interface Result {
  readonly row: string;
  readonly contestant: string;
  /** One for each round. Empty if a round has failed. */
  readonly figures: readonly Figure[];
}

type Column = Pick<Contestant, "name" | "title" | "kind">;

export function resultsText(rows: readonly Row[], columns: readonly Column[], results: readonly Result[]): string {
  const lines = rows.map((row) => {
    const cells = columns.map((column) => figuresOf(row, column, results));
    const [ratio = NaN] = ratiosOf(row, columns, results);
    const texts = cells.map((figures) => (figures === undefined ? "" : figuresText(figures)));
    return [`\`${row.name}\``, row.text, ...texts, Number.isNaN(ratio) ? "" : numberText(ratio)];
  });
  return tableText([["row", "what, in ms", ...columns.map(({ title }) => title), "Vouch ÷ best peer"], ...lines]);
}

/** One line for each column of Vouch. All are over the same rows, so a row that one of them has failed counts for none. */
export function meansText(rows: readonly Row[], columns: readonly Column[], results: readonly Result[]): string {
  const ratios = rows
    .filter(({ isOutsideMean }) => isOutsideMean !== true)
    .map((row) => ratiosOf(row, columns, results))
    .filter((ofRow) => ofRow.every((ratio) => ratio > 0 && ratio < Infinity));
  if (ratios.length === 0) return "";
  const lines = columns
    .filter(({ kind }) => kind === "vouch")
    .map(({ title }, index) => {
      const mean = Math.exp(sum(ratios.map((ofRow) => Math.log(ofRow[index]!))) / ratios.length);
      return `${title} ÷ best peer, geometric mean of ${ratios.length} rows: ${numberText(mean, 2)}`;
    });
  return lines.join("\n");
}

function figuresOf(row: Row, column: Column, results: readonly Result[]): readonly Figure[] | undefined {
  return results.find((each) => each.row === row.name && each.contestant === column.name)?.figures;
}

/** For each column of Vouch, its median divided by the best peer's. NaN if either is missing. */
function ratiosOf(row: Row, columns: readonly Column[], results: readonly Result[]): number[] {
  const medianOf = (column: Column): number => median(figuresOf(row, column, results)?.map(({ value }) => value) ?? []);
  const { own = [], peers = [] } = Object.groupBy(columns, ({ kind }) => (kind === "vouch" ? "own" : "peers"));
  const [best = NaN] = peers
    .map(medianOf)
    .filter((value) => !Number.isNaN(value))
    .sort((left, right) => left - right);
  return own.map((column) => medianOf(column) / best);
}

export function figuresText(figures: readonly Figure[]): string {
  if (figures.length === 0) return "failed";
  const p90s = figures.flatMap(({ p90 }) => p90 ?? []);
  const tail = p90s.length === 0 ? "" : ` (${numberText(median(p90s))})`;
  return numberText(median(figures.map(({ value }) => value))) + tail;
}
