/** For each topic and each step of the last day: how many tasks ended, and how many attempts failed. */
import { DAY_STEPS, STEP_MS, type Throughput } from "../../../admin/api/throughput.ts";
import { ALL_TOPICS, type DaySum, type TopicCount } from "../format/journal-throughput.ts";

/** Room for the counts of a node whose clock is up to an hour ahead. */
const FUTURE_STEPS = 12;
const LENGTH = 2 * (DAY_STEPS + FUTURE_STEPS);
/** Of the topics in one `DaySum`. That holds 40 topics which are busy all day. */
export const SUM_BYTES_MAX = 200_000;

export function stepAt(ms: number): number {
  return Math.floor(ms / STEP_MS);
}

/** An upper bound of the bytes that a name and its numbers take in msgpack. */
export function packedBytes(topic: string, numbers: readonly number[]): number {
  const bytesOf = (value: number): number => (value < 2 ** 7 ? 1 : value < 2 ** 16 ? 3 : value < 2 ** 32 ? 5 : 9);
  return numbers.reduce((sum, value) => sum + bytesOf(value), 8 + Buffer.byteLength(topic));
}

export class StepCounts {
  #firstStep = 0;
  /** By topic: `ended` and `failed` of the first step, then of the second, and so on. */
  readonly #topics = new Map<string, Float64Array>();

  get firstStep(): number {
    return this.#firstStep;
  }

  /** Makes the step of `nowMs` the day's last, and forgets what falls outside. */
  moveTo(nowMs: number): void {
    const firstStep = Math.max(0, stepAt(nowMs) - DAY_STEPS + 1);
    const shift = 2 * (firstStep - this.#firstStep);
    if (shift === 0) return;
    this.#firstStep = firstStep;
    for (const [topic, counts] of this.#topics) {
      const moved = counts.map((_, i) => counts[i + shift] ?? 0);
      if (moved.some((count) => count > 0)) this.#topics.set(topic, moved);
      else this.#topics.delete(topic);
    }
  }

  add(step: number, [topic, ended, failed]: TopicCount): void {
    const at = 2 * (step - this.#firstStep);
    if (at < 0 || at >= LENGTH) return;
    const counts = this.#countsOf(topic);
    counts[at]! += ended;
    counts[at + 1]! += failed;
  }

  /** Either side may lack records, and neither has one twice. So the larger count is the better one. */
  raiseTo(other: StepCounts): void {
    for (const [topic, theirs] of other.#topics) {
      const counts = this.#countsOf(topic);
      for (let i = 0; i < LENGTH; i++) counts[i] = Math.max(counts[i]!, theirs[i]!);
    }
  }

  #countsOf(topic: string): Float64Array {
    return this.#topics.getOrInsertComputed(topic, () => new Float64Array(LENGTH));
  }

  of(topic: string): Pick<Throughput, "ended" | "failed"> {
    const counts = this.#topics.get(topic);
    const column = (offset: number): number[] =>
      Array.from({ length: DAY_STEPS }, (_, step) => counts?.[2 * step + offset] ?? 0);
    return { ended: column(0), failed: column(1) };
  }

  /** For each step, the topic in which most tasks ended; "" if none did. */
  busiest(): string[] {
    const topics = [...this.#topics].filter(([topic]) => topic !== ALL_TOPICS);
    return Array.from({ length: DAY_STEPS }, (_, step) => {
      let [busiest, most] = ["", 0];
      for (const [topic, counts] of topics) if (counts[2 * step]! > most) [busiest, most] = [topic, counts[2 * step]!];
      return busiest;
    });
  }

  /**
   * Returns the steps in which a zero of this topic means nothing: a record had no room for all topics. That shows in a
   * total which is larger than the sum of the topics.
   */
  stepsLeftOut(topic: string): number[] {
    const unnamed = this.#topics.get(ALL_TOPICS)?.slice();
    if (topic === ALL_TOPICS || unnamed === undefined) return [];
    for (const [name, counts] of this.#topics)
      if (name !== ALL_TOPICS) for (let i = 0; i < LENGTH; i++) unnamed[i]! -= counts[i]!;
    const { ended, failed } = this.of(topic);
    const isLeftOut = (i: number): boolean => ended[i]! + failed[i]! === 0 && unnamed[2 * i]! + unnamed[2 * i + 1]! > 0;
    return [...ended.keys()].filter(isLeftOut).map((i) => this.#firstStep + i);
  }

  /** Returns the total, and as many topics as fit, the busiest first. */
  pack(): DaySum["topics"] {
    const weighed = [...this.#topics].map(([topic, counts]) => {
      return { topic, counts, weight: topic === ALL_TOPICS ? Infinity : counts.reduce((sum, count) => sum + count) };
    });
    const packed: [string, number[]][] = [];
    let bytes = 0;
    for (const { topic, counts } of weighed.sort((a, b) => b.weight - a.weight)) {
      const triples: number[] = [];
      for (let at = 0; at < LENGTH; at += 2)
        if (counts[at]! + counts[at + 1]! > 0) triples.push(at / 2, counts[at]!, counts[at + 1]!);
      bytes += packedBytes(topic, triples);
      if (bytes > SUM_BYTES_MAX) break;
      packed.push([topic, triples]);
    }
    return packed;
  }

  unpack({ firstStep, topics }: DaySum): void {
    for (const [topic, triples] of topics)
      for (let i = 0; i + 2 < triples.length; i += 3)
        this.add(firstStep + triples[i]!, [topic, triples[i + 1]!, triples[i + 2]!]);
  }
}
