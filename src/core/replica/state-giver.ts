/** R4: sends this node's state to a new leader, at the leader's pace. */
import { bytesMaxOf } from "../protocol/message-size.ts";
import type { Replica } from "./replica.ts";
import type { Limits } from "../protocol/settings.ts";
import { bodyOf, headOf, type StatePart } from "./state-parts.ts";
import { UnderWay } from "./under-way.ts";

export class StateGiver {
  readonly #parts: Iterator<StatePart, void>;
  readonly #underWay: UnderWay;

  constructor(replica: Replica, limits: Limits) {
    this.#parts = wholeState(replica, limits);
    this.#underWay = new UnderWay(limits.underWayBytesMax);
  }

  due(taken: number): StatePart[] {
    this.#underWay.taken(taken);
    const due: StatePart[] = [];
    while (this.#underWay.hasRoom) {
      const part = this.#parts.next().value;
      if (part === undefined) break;
      this.#underWay.sent(bytesMaxOf(part));
      due.push(part);
    }
    return due;
  }
}

function* wholeState(replica: Replica, limits: Limits): Generator<StatePart, void, undefined> {
  yield* headOf(replica, limits);
  yield* bodyOf(replica, limits);
}
