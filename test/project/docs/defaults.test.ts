/** The manual's figures are the options' defaults, or follow from them. Its wording is free. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { nodeConfig } from "../../../src/config/node-config.ts";
import { nodeOptions } from "../../../src/config/option-table.ts";
import type { DerivedConfig } from "../../../src/config/relations.ts";
import { quarantineMs } from "../../../src/core/protocol/settings.ts";
import { EFFECT_SETTLE_MS } from "../../../src/tasks/loading/resolve.ts";
import { section, tables } from "./markdown.ts";

const DOCS = join(import.meta.dir, "../../../docs");
const read = (path: string): string => readFileSync(join(DOCS, path), "utf8");
const seconds = (ms: number): string => `${ms / 1_000} s`;

const defaults = nodeConfig({ dataDir: "unused" });
const onKafka = nodeConfig({ coordinator: "kafka", kafkaBrokers: "k1" });
/** The times of a node that meets no partner (R12). */
const alone = { ...onKafka, isolationGraceMs: onKafka.aloneGraceMs! };

const abortedMs = (config: DerivedConfig): number => config.leaseMs + config.isolationGraceMs;
const settledMs = (config: DerivedConfig): number => quarantineMs(config) + EFFECT_SETTLE_MS.withCheck;

/** A number, up to three words, and an option: "3 s (`--lease-ms`)", or "5 attempts (`attemptsMax`)". */
const QUOTED = /\b(\d[\d,.]*|an(?= hour)) ([a-z]+)(?: [a-z]+){0,2} \(`(?:--)?([\w-]+)`/g;
const UNITS: Record<string, number> = { s: 1_000, minutes: 60_000, hour: 3_600_000 };

test("each figure that stands before an option is its default", () => {
  const values = new Map<string, unknown>(Object.entries(defaults));
  const quoted = [...new Bun.Glob("**/*.md").scanSync(DOCS)]
    .flatMap((page) => [...read(page).replace(/\s+/g, " ").matchAll(QUOTED)])
    .map(([text, number, unit, name]) => ({
      text,
      value: (number === "an" ? 1 : Number(number!.replaceAll(",", ""))) * (UNITS[unit!] ?? 1),
      expected: values.get(name!.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase())),
    }))
    .filter(({ expected }) => typeof expected === "number");
  expect(quoted.length).toBeGreaterThan(15);
  expect(quoted.filter(({ value, expected }) => value !== expected)).toEqual([]);
});

test("the tables of recovery have the times of both coordinators", () => {
  const page = read("operate/recovery.md");
  const waits = tables(section(page, "What a crash costs"))[0]!.map((row) => row.slice(2).map(Number.parseFloat));
  for (const kafka of [alone, onKafka]) {
    expect(waits).toContainEqual([kafka, defaults].map((config) => Math.ceil(settledMs(config) / 1_000)));
  }
  const [, ...aborts] = tables(section(page, "The coordinator is down"))[0]!;
  expect(aborts.map((row) => row[1])).toEqual([defaults, onKafka, alone].map(abortedMs).map(seconds));
});

test("the picture of a crash has the times of both coordinators", () => {
  const labels = read("concepts/crash-timeline.svg").replace(/(\s|<[^>]*>)+/g, " ");
  for (const config of [defaults, alone]) {
    const marks = [config.leaseMs, abortedMs(config), quarantineMs(config), settledMs(config)];
    expect(labels).toContain(marks.map(seconds).join(" "));
  }
});

const roundDown = (value: number): number => Math.floor(value / 100) * 100;
const pausingRate = roundDown((defaults.uncommittedSpanMax * 1_000) / settledMs(alone));

test.each([
  ["concepts/checks.md", `${seconds(EFFECT_SETTLE_MS.withCheck)} (\`effectSettleMs\`)`],
  [
    "concepts/guarantees.md",
    `${seconds(EFFECT_SETTLE_MS.withCheck)} with a check, or else ${seconds(EFFECT_SETTLE_MS.withoutCheck)}`,
  ],
  ["concepts/deduplication.md", `${Math.floor(defaults.remember / 100 / 3_600)} hours`],
  ["operate/recovery.md", `wait ${seconds(EFFECT_SETTLE_MS.withCheck - EFFECT_SETTLE_MS.withoutCheck)} less`],
  ["operate/recovery.md", pausingRate.toLocaleString("en")],
  ["operate/recovery.md", seconds(onKafka.kafkaSessionMs)],
  ["operate/deploying.md", `--min-in-sync ${defaults.minInSync}`],
  ["operate/deploying.md", `${nodeOptions.zookeeperRoot.default}/${nodeOptions.cell.default}`],
  ["internals/rules.md", `--remember ${defaults.remember}`],
])("%s has the figure %s", (page, figure) => {
  expect(read(page).replace(/\s+/g, " ")).toContain(figure);
});
