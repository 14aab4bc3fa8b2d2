/** Gives each topic that needs one its `CheckTester`, and connects them to the coordinator and the alarms (R33). */
import type { Coordinator, TopicList } from "../../backends/coordinator/coordinator.ts";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { lostFollowUpText, missesText } from "./alarm-texts.ts";
import { CheckTester, type TesterOptions } from "./check-tester.ts";
import { FindingsStore } from "./findings.ts";

export interface CheckTestersOptions extends Omit<TesterOptions, "store"> {
  /** By topic number. */
  readonly tasks: ReadonlyMap<number, TaskType>;
  readonly coordinator: Pick<Coordinator, "changeTopicList">;
  /** `vouch dev` has few tasks, so its alarm does not wait for a verdict. */
  readonly isDev: boolean;
}

export class CheckTesters {
  /** By topic number. */
  readonly byTopic = new Map<number, CheckTester>();
  readonly #store: FindingsStore;
  readonly #isDev: boolean;

  constructor(options: CheckTestersOptions) {
    const store = (this.#store = new FindingsStore(options.coordinator));
    this.#isDev = options.isDev;
    // Only `postgresTasks` sends before its effect, and its check is Vouch's own.
    for (const [number, type] of options.tasks)
      if (type.check !== null && type.sendsBeforeEffect !== true)
        this.byTopic.set(number, new CheckTester(type, { ...options, store }));
  }

  /** Call this with each topic list that the node reads. */
  take(list: TopicList): void {
    this.#store.take(list);
  }

  /** Call this once a second. */
  poll(): void {
    for (const tester of this.byTopic.values()) tester.poll();
  }

  /** Whether the check of this topic has answered "not-executed" about a success, and has found none since. */
  readonly hasMissed = (topic: string): boolean => {
    const { missed, unsettled } = this.#store.of(topic);
    return missed.length + unsettled.length > 0;
  };

  /** Each topic, with the message of its alarm `check-misses` or "". */
  get misses(): Iterable<readonly [string, string]> {
    return this.byTopic.values().map((tester) => [tester.type.topic, missesText(tester, this.#isDev)] as const);
  }

  /** Each topic, with the message of its alarm `check-follow-ups` or "". */
  get lostFollowUps(): Iterable<readonly [string, string]> {
    return this.byTopic.values().map((tester) => [tester.type.topic, lostFollowUpText(tester)] as const);
  }
}
