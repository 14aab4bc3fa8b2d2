/**
 * Decides when to log what a node is waiting for: once, when the same wait has lasted a second. Short waits are normal.
 * A longer one may last until an operator starts a missing node.
 */
import type { CoreStatus } from "../../admin/api/core-status.ts";
import type { Peers } from "../membership/peers.ts";

const LOG_AFTER_MS = 1_000;

export class WaitNotice {
  #text = "";
  #since = 0;
  #isLogged = false;

  /** `text`: what the node waits for now, or "". Returns the text if it should be logged now, and "" otherwise. */
  poll(text: string, now: number): string {
    if (text !== this.#text) {
      this.#text = text;
      this.#since = now;
      this.#isLogged = false;
    }
    if (text === "" || this.#isLogged || now - this.#since < LOG_AFTER_MS) return "";
    this.#isLogged = true;
    return text;
  }
}

/** Returns what the node waits for, and why its leader cannot be dialled, if so. "" if it does not wait. */
export function waitText({ waitingFor, leader }: Pick<CoreStatus, "waitingFor" | "leader">, peers: Peers): string {
  if (waitingFor === "") return "";
  const text = `waiting for ${waitingFor}`;
  const failure = leader === "" ? "" : peers.failureOf(leader);
  return failure === "" ? text : `${text}: ${failure}`;
}
