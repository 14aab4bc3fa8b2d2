/** One request to the simulated brokers and its response, with the client's timeout. */
import { VouchError } from "../../../../src/util/errors.ts";
import type { SimulatedProcess } from "../virtual-time.ts";
import type { BrokerLink, Channel } from "./link.ts";

/** `lateMs`: the delay of the answer. Infinity: no answer comes. */
export type Served<T> = ({ readonly value: T } | { readonly error: VouchError }) & { readonly lateMs?: number };

export interface Question<T> {
  readonly what: string;
  /** Runs on the simulated brokers. They call `answer` at once, later or never. */
  readonly serve: (answer: (served: Served<T>) => void) => void;
  readonly channel?: Channel;
  /** How long the brokers are allowed to wait before they answer. */
  readonly maxWaitMs?: number;
  /** In place of `requestTimeoutMs`. */
  readonly timeoutMs?: number | undefined;
}

export function ask<T>(
  link: BrokerLink,
  process: SimulatedProcess,
  what: string,
  serve: () => Served<T>,
  channel?: Channel,
): Promise<T> {
  return askAndWait(link, process, { what, serve: (answer) => answer(serve()), channel });
}

/** @throws VouchError the brokers' error, or "unavailable" if no answer comes within `requestTimeoutMs` */
export function askAndWait<T>(link: BrokerLink, process: SimulatedProcess, question: Question<T>): Promise<T> {
  const { what, serve, channel, maxWaitMs = 0 } = question;
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const timeoutMs = (question.timeoutMs ?? link.settings.requestTimeoutMs) + maxWaitMs;
  const giveUp = (): void => {
    reject(new VouchError("unavailable", `simulated Kafka: ${what}: no answer within ${timeoutMs} ms`));
  };
  const timer = link.time.after(timeoutMs, giveUp, process);
  const answer = (served: Served<T>): void => {
    if (served.lateMs === Infinity) return;
    const settle = (): void => {
      link.time.cancel(timer);
      if ("value" in served) resolve(served.value);
      else reject(served.error);
    };
    link.answer(process, settle, undefined, served.lateMs);
  };
  link.send(process, () => serve(answer), undefined, channel);
  return promise;
}
