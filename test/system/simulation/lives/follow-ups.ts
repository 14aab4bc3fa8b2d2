/** The follow-ups of one id. They are more than the journal lists, so a replay must find out about the last ones. */
import type { Task, TaskContext } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood } from "../../../../src/tasks/errors/outcome-errors.ts";
import { FIRST_TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import type { Payment, Shop } from "./payment.ts";

export interface FollowUp {
  readonly parentId: string;
  readonly number: number;
  /** The same in all runs of the parent that have the same reference. */
  readonly name: string;
}

const COUNT = 25;
/** By number. A bad deploy omits the last two. */
const [DELAYED, DECLINED, OMITTED_FROM] = [21, 22, 23];
const DELAY_MS = 20_000;

export class FollowUps {
  readonly #parent: Payment;
  readonly #shop: Shop;
  /** Those of the first run that sent any, by number. */
  readonly #first = new Map<number, { readonly id: string; readonly name: string }>();
  readonly #ran = new Set<string>();
  readonly #declined = new Set<string>();

  constructor(parent: Payment, shop: Shop) {
    this.#parent = parent;
    this.#shop = shop;
  }

  async send({ reference }: Task<number>, context: TaskContext, { omitsSome }: { omitsSome: boolean }): Promise<void> {
    const sendOne = async (number: number): Promise<void> => {
      const name = `${reference} #${number}`;
      const options = { name: String(number), ...(number === DELAYED && { runAt: Date.now() + DELAY_MS }) };
      const { id } = await context.send(NEW_TOPIC, { parentId: this.#parent.id, number, name }, options);
      if (!this.#first.has(number)) this.#first.set(number, { id, name });
      if (number !== DELAYED && number !== DECLINED) this.#parent.note({ type: "follow-up sent", name });
    };
    await Promise.all(Array.from({ length: omitsSome ? OMITTED_FROM : COUNT }, (_, number) => sendOne(number)));
  }

  execute({ number, name }: FollowUp): void {
    this.#parent.lastCallAtMs = this.#shop.now();
    if (number === DECLINED && !this.#declined.has(name)) {
      this.#declined.add(name);
      throw new FailedForGood("declined");
    }
    this.#ran.add(name);
    this.#parent.note({ type: "follow-up ran", name });
  }

  check({ name }: FollowUp): "executed" | "not-executed" {
    return this.#ran.has(name) ? "executed" : "not-executed";
  }

  /** Cancels one and closes another, once the parent has succeeded. Until then, its next attempt may send them anew. */
  async end(): Promise<void> {
    const { client, act } = this.#shop;
    const [delayed, declined] = [this.#first.get(DELAYED), this.#first.get(DECLINED)];
    if (!delayed || !declined || (await client.status(FIRST_TOPIC, this.#parent.id)).state !== "executed") return;
    const { outcome } = await client.cancel(NEW_TOPIC, delayed.id, { force: true });
    if (outcome === "cancelled") this.#parent.note({ type: "follow-up ended", name: delayed.name });
    const { outcomes } = await act({ action: "close", ids: [declined.id], happened: false }, NEW_TOPIC);
    if (outcomes.closed) this.#parent.note({ type: "follow-up ended", name: declined.name });
  }
}
