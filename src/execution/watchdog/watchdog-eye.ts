import assert from "node:assert/strict";
import { NO_LIMIT, Word, WORDS } from "./watchdog-words.ts";

export type Verdict = "" | "lease" | "handler";

/**
 * One moment on two clocks. The time between two moments is read from the clock that advanced further, because the
 * monotonic clock may stop while the machine sleeps.
 */
export interface Moment {
  readonly monotonicMs: number;
  readonly uptimeMs: number;
}

function elapsedMs(from: Moment, to: Moment): number {
  return Math.max(to.monotonicMs - from.monotonicMs, to.uptimeMs - from.uptimeMs);
}

class Countdown {
  readonly #words: Int32Array;
  readonly #counterWord: number;
  readonly #durationWord: number;
  #counter = 0;
  #durationMs: number = NO_LIMIT;
  #from: Moment;

  constructor(words: Int32Array, counterWord: number, durationWord: number, at: Moment) {
    this.#words = words;
    this.#counterWord = counterWord;
    this.#durationWord = durationWord;
    this.#from = at;
  }

  /**
   * The main thread can write a new duration at any time between two looks of the watchdog. So a new duration counts
   * from the earlier look.
   */
  over(previous: Moment, at: Moment): boolean {
    const counter = Atomics.load(this.#words, this.#counterWord);
    if (counter !== this.#counter) {
      this.#counter = counter;
      this.#durationMs = Atomics.load(this.#words, this.#durationWord);
      this.#from = previous;
    }
    return this.#durationMs !== NO_LIMIT && elapsedMs(this.#from, at) >= this.#durationMs;
  }
}

export class WatchdogEye {
  readonly #words: Int32Array;
  readonly #slipMs: number;
  readonly #lease: Countdown;
  readonly #work: Countdown;
  #previous: Moment;
  #slipped = false;
  #question = 0;
  #questionAt: Moment;

  constructor(words: Int32Array, lookMs: number, at: Moment) {
    assert(words.length === WORDS);
    this.#words = words;
    this.#slipMs = lookMs * 4;
    this.#lease = new Countdown(words, Word.leaseCounter, Word.leaseMs, at);
    this.#work = new Countdown(words, Word.workCounter, Word.workMs, at);
    this.#previous = at;
    this.#questionAt = at;
  }

  /** How long ago the main thread last asked whether the watchdog lives. A blocked event loop cannot ask. */
  silentMs(at: Moment): number {
    return elapsedMs(this.#questionAt, at);
  }

  look(at: Moment): Verdict {
    const previous = this.#previous;
    this.#previous = at;
    const leaseOver = this.#lease.over(previous, at);
    const workOver = this.#work.over(previous, at);
    const question = Atomics.load(this.#words, Word.question);
    if (question !== this.#question) {
      this.#question = question;
      this.#questionAt = at;
    }
    Atomics.store(this.#words, Word.answer, question);
    // If the previous look was long ago, the whole process may have slept. Then the main thread needs a moment to write
    // new time limits, so wait for one more look. Never wait for two: a watchdog that is always late must still kill.
    const slipped = elapsedMs(previous, at) > this.#slipMs && !this.#slipped;
    this.#slipped = slipped;
    if (slipped || Atomics.load(this.#words, Word.running) === 0) return "";
    if (leaseOver) return "lease";
    return workOver ? "handler" : "";
  }
}
