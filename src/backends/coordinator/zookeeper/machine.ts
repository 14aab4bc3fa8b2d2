/** The real sockets, clock and randomness for the ZooKeeper coordinator. The simulation passes its own instead. */
import { randomBytes } from "node:crypto";
import { BootClock } from "../../../util/boot-clock.ts";
import type { ZooKeeperMachine } from "./connection-port.ts";
import { ZooKeeperConnection } from "./connection.ts";

const clock = new BootClock();

export const realMachine: ZooKeeperMachine = {
  connect: (options, listener) => new ZooKeeperConnection(options, listener),
  nowMs: () => clock.nowMs(),
  drawUuid: () => randomBytes(16).toString("hex"),
};
