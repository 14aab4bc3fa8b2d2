/** The results as Markdown: a table by round, one of sums, and a list of the figures in which a peer beats Vouch. */
import { median, spreadText, sum, tableText } from "../harness/report.ts";
import type { Counts } from "./bank.ts";
import type { Contestant } from "./contestants.ts";

export interface Row {
  readonly fault: string;
  readonly contestant: Pick<Contestant, "title" | "isVouch" | "lookUp">;
  readonly rounds: Counts[];
}

interface Column {
  readonly heading: string;
  /** The smaller the better. NaN if there is nothing to measure. */
  score(row: Row): number;
  text(row: Row): string;
}

function countColumn(heading: string, pick: (counts: Counts) => number): Column {
  return {
    heading,
    score: ({ rounds }) => sum(rounds.map(pick)),
    text: ({ rounds }) => rounds.map(pick).join(", "),
  };
}

function timeColumn(heading: string, pickMs: (counts: Counts) => readonly number[]): Column {
  const seconds = ({ rounds }: Row): number[] => rounds.flatMap(pickMs).map((ms) => ms / 1_000);
  return {
    heading,
    score: (row) => Number(median(seconds(row)).toFixed(1)),
    text: (row) => (seconds(row).length === 0 ? "none was made" : spreadText(seconds(row), 1)),
  };
}

const COLUMNS: readonly Column[] = [
  countColumn("lost", ({ lost }) => lost),
  countColumn("paid twice", ({ paidTwice }) => paidTwice),
  countColumn("parked", ({ parked }) => parked),
  countColumn("parked and unpaid", ({ parkedUnpaid }) => parkedUnpaid),
  countColumn("look-ups", ({ lookUps }) => lookUps),
  timeColumn("delay in s", ({ delaysMs }) => delaysMs),
  timeColumn("last payment in s", ({ lastPaidMs }) => [lastPaidMs]),
];

export function resultTable(rows: readonly Row[]): string {
  return tableText([
    ["fault", "contestant", ...COLUMNS.map(({ heading }) => heading)],
    ...rows.map((row) => [row.fault, row.contestant.title, ...COLUMNS.map((column) => column.text(row))]),
  ]);
}

/** A line for each contestant. The columns that name no fault add up all faults. */
export function summaryTable(rows: readonly Row[]): string {
  const faults = [...new Set(rows.map(({ fault }) => fault))];
  const total = (own: readonly Row[], count: "paidTwice" | "lost" | "parked" | "lookUps"): string =>
    own.length === 0 ? "missing" : String(sum(own.flatMap(({ rounds }) => rounds.map((counts) => counts[count]))));
  const lines = [...Map.groupBy(rows, ({ contestant }) => contestant.title)].map(([title, own]) => {
    const byFault = Map.groupBy(own, ({ fault }) => fault);
    const paidTwice = faults.map((fault) => total(byFault.get(fault) ?? [], "paidTwice"));
    return [title, ...paidTwice, total(own, "lost"), total(own, "parked"), total(own, "lookUps")];
  });
  const headings = [...faults.map((fault) => `paid twice, ${fault}`), "lost", "left to an operator", "look-ups"];
  return tableText([["contestant", ...headings], ...lines]);
}

/** Vouch with a check is compared with the peers that look up, and Vouch without one with the others. */
export function listWhereVouchIsWorse(rows: readonly Row[]): string[] {
  const contests = Map.groupBy(rows, ({ fault, contestant }) => `${fault} ${contestant.lookUp === "never"}`);
  return [...contests.values()].flatMap((contest) => {
    const own = contest.find(({ contestant }) => contestant.isVouch);
    return own === undefined ? [] : COLUMNS.flatMap((column) => describeDefeat(own, contest, column));
  });
}

function describeDefeat(own: Row, contest: readonly Row[], column: Column): string[] {
  const better = contest.filter((row) => column.score(row) < column.score(own));
  if (better.length === 0) return [];
  const figure = (row: Row): string => `${row.contestant.title} ${column.score(row)}`;
  return [`- ${own.fault}, ${column.heading}: ${figure(own)}; ${better.map(figure).join(", ")}`];
}
