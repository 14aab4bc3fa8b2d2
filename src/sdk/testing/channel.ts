/**
 * Remote calls in both directions between a test's process and the process of its node. The channel uses no timer,
 * because a test may have replaced the timers.
 */
import { describeError, type ErrorCode, VouchError } from "../../util/errors.ts";

type Calls<Side> = { readonly [Name in keyof Side]: (...given: never[]) => Promise<unknown> };

/** A call, its result, or its error. `number` matches the response with its call. */
export type Message =
  | { readonly number: number; readonly name: string; readonly given: readonly unknown[] }
  | { readonly number: number; readonly value?: unknown }
  | { readonly number: number; readonly error: string; readonly code: ErrorCode };

interface Waiting {
  readonly resolve: (value: never) => void;
  readonly reject: (error: Error) => void;
}

export class Channel<Other extends Calls<Other>> {
  readonly #own: object;
  readonly #send: (message: Message) => void;
  readonly #waiting = new Map<number, Waiting>();
  #number = 0;
  #closed: Error | null = null;

  /** The other side calls the methods of `own`. */
  constructor(own: object, send: (message: Message) => void) {
    this.#own = own;
    this.#send = send;
  }

  call<Name extends keyof Other & string>(
    name: Name,
    ...given: Parameters<Other[Name]>
  ): Promise<Awaited<ReturnType<Other[Name]>>> {
    return new Promise((resolve, reject) => {
      if (this.#closed !== null) throw this.#closed;
      this.#waiting.set(++this.#number, { resolve, reject });
      this.#send({ number: this.#number, name, given });
    });
  }

  receive(message: Message): void {
    if (this.#closed !== null) return;
    if ("name" in message) return void this.#answer(message.number, message.name, message.given);
    const waiting = this.#waiting.get(message.number)!;
    this.#waiting.delete(message.number);
    if ("error" in message) waiting.reject(new VouchError(message.code, message.error));
    else waiting.resolve(message.value as never);
  }

  /** Fails the calls that wait, and all later ones. */
  close(error: Error): void {
    this.#closed ??= error;
    for (const { reject } of this.#waiting.values()) reject(this.#closed);
    this.#waiting.clear();
  }

  async #answer(number: number, name: string, given: readonly unknown[]): Promise<void> {
    let answer: Message;
    try {
      answer = { number, value: await Reflect.apply(Reflect.get(this.#own, name), this.#own, given) };
    } catch (error) {
      answer = { number, error: describeError(error), code: error instanceof VouchError ? error.code : "closed" };
    }
    if (this.#closed === null) this.#send(answer);
  }
}
