/** The simulated ZooKeeper as the coordinator of a simulation's cell. */
import type { Coordinator, LeaderInfo } from "../../../../src/backends/coordinator/coordinator.ts";
import { decodeEpoch, decodeLeader } from "../../../../src/backends/coordinator/records.ts";
import { openZooKeeperCoordinator } from "../../../../src/backends/coordinator/zookeeper/zookeeper-coordinator.ts";
import { CELL, type SimulatedCoordinator } from "../coordinator.ts";
import type { Random } from "../random.ts";
import type { SimulatedProcess, VirtualTime } from "../virtual-time.ts";
import { SimulatedZooKeeper } from "./ensemble.ts";

const PLACE = { connectString: "zk1:2181,zk2:2181,zk3:2181", root: "/vouch", cell: CELL };
const FOLDER = `${PLACE.root}/${CELL}`;
const IN_SYNC = `${FOLDER}/in-sync`;

export class CellInZooKeeper implements SimulatedCoordinator {
  readonly steps = [];
  readonly #ensemble: SimulatedZooKeeper;

  constructor(time: VirtualTime, random: Random, reaches: (process: SimulatedProcess) => boolean) {
    this.#ensemble = new SimulatedZooKeeper(time, random);
    this.#ensemble.reaches = reaches;
  }

  open(process: SimulatedProcess, { sessionMs, leaseMs }: Parameters<SimulatedCoordinator["open"]>[1]): Coordinator {
    return openZooKeeperCoordinator({ ...PLACE, sessionMs, leaseMs, machine: this.#ensemble.machineOf(process) });
  }

  get epoch(): number {
    return decodeEpoch(this.read("epoch")) ?? 0;
  }

  get leader(): LeaderInfo | null {
    const text = this.read("leader");
    return text === "" ? null : decodeLeader(text);
  }

  get inSyncVersion(): number {
    return this.#ensemble.versionOf(IN_SYNC);
  }

  read(name: string): string {
    return this.#ensemble.read(`${FOLDER}/${name}`) ?? "";
  }

  readTopic(name: string): string {
    return this.read(`topics/${encodeURIComponent(name)}`);
  }

  isRegistered(nodeId: string): boolean {
    return this.read(`members/${nodeId}`) !== "";
  }

  get isAvailable(): boolean {
    return this.#ensemble.hasQuorum;
  }

  set isAvailable(isAvailable: boolean) {
    this.#ensemble.setQuorum(isAvailable);
  }

  get troubleChance(): SimulatedCoordinator["troubleChance"] {
    return this.#ensemble.troubleChance;
  }

  setStaleReads(isOn: boolean): void {
    this.#ensemble.staleReads = isOn;
  }

  setWatchDelay(ms: number): void {
    this.#ensemble.watchDelayMs = ms;
  }

  expireSessionOf(nodeId: string): void {
    this.#ensemble.expireSessionOf(nodeId);
  }

  wipe(): void {
    this.#ensemble.wipe();
  }
}
