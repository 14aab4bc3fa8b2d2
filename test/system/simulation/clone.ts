/**
 * A clone is a second process with the id of a living node, which starts from a copy of that node's lock file. That
 * happens when an orchestrator gives a silent node up, and starts it again from a snapshot of its volume. The clone
 * only takes its lock and tries to register. The cell must not take that as proof that the first process is dead,
 * because that one still runs handlers (R12).
 */
import { NodeLock } from "../../../src/node/membership/node-lock.ts";
import { PROTOCOL_REVISION, PROTOCOL_VERSION } from "../../../src/node/peers/wire/limits.ts";
import type { Random } from "./random.ts";
import type { Simulation } from "./simulation.ts";
import { SimulatedProcess } from "./virtual-time.ts";

const LIFE_MS = 300;

export function startClone(simulation: Simulation, nodeId: string, how: "file" | "disk", random: Random): void {
  const { disks, time, settings } = simulation;
  // If the first process is dead or not registered, the clone would be an ordinary restart.
  if (!simulation.isAlive(nodeId) || !simulation.coordinator.isRegistered(nodeId)) return;
  const name = `twin of ${nodeId}`;
  const host = how === "file" ? simulation.processOf(nodeId).host : name;
  const process = new SimulatedProcess(time, { name, pid: 0, host, random: random.split("twin") });
  const bootId = random.uint32().toString(16).padStart(32, "0");
  const { leaseMs, sessionMs } = settings.timing;
  disks.copy(nodeId, name, how);
  process.enter(() => {
    const lockFile = () => disks.lockFile(process);
    const lock = NodeLock.take({ path: name, lockFile, bootId, kernelBootId: host, leaseMs, log: () => {} })!;
    const coordinator = simulation.coordinator.open(process, { sessionMs });
    const self = {
      nodeId,
      bootId,
      peerAddress: "",
      httpAddress: "",
      protocolVersion: PROTOCOL_VERSION,
      protocolRevision: PROTOCOL_REVISION,
      process: { kernelBootId: host, pidNamespace: name, pid: 1, startTime: "" },
      ...(lock.predecessor !== null && { predecessor: lock.predecessor.bootId }),
    };
    coordinator.start(self, () => {}, lock).catch(() => undefined);
    setTimeout(() => void coordinator.close().then(() => process.kill()), LIFE_MS);
  });
}
