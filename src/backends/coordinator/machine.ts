/** The clock and the randomness of a coordinator. The simulation passes its own. */
import { randomBytes } from "node:crypto";
import { BootClock } from "../../util/boot-clock.ts";

export interface Machine {
  readonly nowMs: () => number;
  /** 32 hexadecimal digits. */
  readonly drawUuid: () => string;
}

const clock = new BootClock();

export const THIS_MACHINE: Machine = { nowMs: () => clock.nowMs(), drawUuid: () => randomBytes(16).toString("hex") };
