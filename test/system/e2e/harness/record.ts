/**
 * Reads the files in which handlers and checks record their runs. Tests trust these, and not the nodes' own reports.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type EffectLine, EffectReader } from "../../../../src/cli/demo/effect-record.ts";
import { judge, type Judgement } from "../../../../src/cli/demo/proof.ts";
import { EffectCounts } from "./counts.ts";
import { type CheckLine, FILES, FIXED, type GatedLine, gateFile, taskKey, type TimeLine } from "./tasks.ts";
import { CellTopics } from "./topics.ts";

export class CellRecord extends CellTopics {
  /** For large loads: it keeps no lines. */
  readonly record = new EffectCounts(join(this.folder, FILES.effects));
  readonly #reader = new EffectReader(join(this.folder, FILES.effects));
  readonly #effects: EffectLine[] = [];

  openGate(name: string): void {
    writeFileSync(gateFile(this.folder, name), "");
  }

  /** From now on, no handler of a load fails. */
  fixHandlers(): void {
    this.openGate(FIXED);
  }

  /** One "start" line per handler call, and one "effect" line per effect. */
  effects(): readonly EffectLine[] {
    for (const line of this.#reader.readNew()) this.#effects.push(line);
    return this.#effects;
  }

  /** The task of each effect. */
  executed(): string[] {
    return this.effects().flatMap(({ kind, taskId }) => (kind === "effect" ? [taskId] : []));
  }

  starts(taskId: string): EffectLine[] {
    return this.effects().filter((line) => line.kind === "start" && line.taskId === taskId);
  }

  effectsOf(taskId: string): EffectLine[] {
    return this.effects().filter((line) => line.kind === "effect" && line.taskId === taskId);
  }

  /** How many tasks of the topic's load have an effect. */
  effectsIn(topic: string): number {
    return this.record.effects.keys().reduce((sum, key) => sum + (key.startsWith(taskKey(topic, "")) ? 1 : 0), 0);
  }

  checks(): CheckLine[] {
    return this.#lines<CheckLine>(FILES.checks);
  }

  /** The starts and aborts of a task that has a gate, on all nodes, in order. */
  startsAndAborts(taskId: string): GatedLine[] {
    return this.#lines<GatedLine>(FILES.gated).filter((line) => line.taskId === taskId);
  }

  /** The attempts in a cell with `isTimed`. One that has not ended, or whose process was killed, ends at Infinity. */
  spans(): { readonly node: string; readonly startedAt: number; readonly endedAt: number }[] {
    const lines = this.#lines<TimeLine>(FILES.times);
    const ends = new Map(lines.filter(({ what }) => what === "end").map(({ run, atMs }) => [run, atMs]));
    const starts = lines.filter(({ what }) => what === "start");
    return starts.map(({ node, run, atMs }) => ({ node, startedAt: atMs, endedAt: ends.get(run) ?? Infinity }));
  }

  /** Judges these tasks, or all. */
  judgement(ids?: readonly string[]): Judgement {
    const lines = ids === undefined ? this.effects() : this.effects().filter(({ taskId }) => ids.includes(taskId));
    return judge(lines, ids ?? this.allProduced());
  }

  #lines<Line>(file: string): Line[] {
    const path = join(this.folder, file);
    const lines = existsSync(path) ? readFileSync(path, "utf8").split("\n").slice(0, -1) : [];
    return lines.map((line) => JSON.parse(line) as Line);
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await super[Symbol.asyncDispose]();
    this.record[Symbol.dispose]();
    this.#reader[Symbol.dispose]();
  }
}
