/** The rows of the table, how some are chosen, and the table's text. */
import { UsageError } from "../harness/options.ts";
import { median, numberText, tableText } from "../harness/report.ts";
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
  const lines = rows.map(({ name, text }) => {
    const cells = columns.map((column) => results.find((each) => each.row === name && each.contestant === column.name));
    const values = cells.map((cell) => median(cell?.figures.map(({ value }) => value) ?? []));
    const ofPeers = values.filter((value, index) => columns[index]!.kind !== "vouch" && !Number.isNaN(value));
    const hasRatio = columns[0]?.kind === "vouch" && !Number.isNaN(values[0]) && ofPeers.length > 0;
    const ratio = hasRatio ? numberText(values[0]! / Math.min(...ofPeers)) : "";
    return [`\`${name}\``, text, ...cells.map((cell) => (cell === undefined ? "" : figuresText(cell.figures))), ratio];
  });
  return tableText([["row", "what, in ms", ...columns.map(({ title }) => title), "Vouch ÷ best peer"], ...lines]);
}

export function figuresText(figures: readonly Figure[]): string {
  if (figures.length === 0) return "failed";
  const p90s = figures.flatMap(({ p90 }) => p90 ?? []);
  const tail = p90s.length === 0 ? "" : ` (${numberText(median(p90s))})`;
  return numberText(median(figures.map(({ value }) => value))) + tail;
}
