/** The faults of the services around a cell: the coordinator, Kafka, other Kafka clients, and what the handlers call. */
import type { Acts } from "./fault-acts.ts";
import type { FaultContext } from "./faults.ts";
import type { FaultKind } from "./history.ts";

/** Returns an act that switches a fault on, and switches it off again after the step's duration. */
export function lastingFault(
  kind: FaultKind,
  set: (field: FaultContext, isOn: boolean) => void,
  hits: "one node" | "all" = "all",
): (field: FaultContext) => void {
  return (field) => {
    const { name, ms, recordFault, undoAfter } = field;
    const node = hits === "one node" ? name : "";
    recordFault(kind, node, `${ms} ms`);
    set(field, true);
    undoAfter(kind, node, ms, () => set(field, false));
  };
}

function lostAnswers({ simulation, random, ms, recordFault, undoAfter }: FaultContext): void {
  const { troubleChance } = simulation.coordinator;
  const level = 0.1 + 0.5 * random.next();
  recordFault("lost-answers", "", `${level.toFixed(2)} for ${ms} ms`);
  troubleChance.answerLost = level;
  troubleChance.requestLost = random.chance(0.5) ? level : 0;
  undoAfter("lost-answers", "", ms, () => Object.assign(troubleChance, { answerLost: 0, requestLost: 0 }));
}

function slowWatches(field: FaultContext): void {
  const { coordinator, settings } = field.simulation;
  lastingFault(settings.coordinator === "kafka" ? "slow-coordinator" : "slow-watches", ({ random }, isOn) =>
    coordinator.setWatchDelay(isOn ? random.between(50, settings.timing.sessionMs) : 0),
  )(field);
}

function storm(field: FaultContext): void {
  const { simulation, random, ms, recordFault, later } = field;
  recordFault("rebalance-storm", "", `${ms} ms`);
  const end = simulation.now + ms;
  const again = (): void => {
    if (simulation.now >= end) return;
    simulation.kafka.rebalance();
    later(50 + random.below(400), again);
  };
  again();
}

function commitTrouble(field: FaultContext, kind: "commit-trouble" | "fatal-commit"): void {
  const { simulation, random, ms, recordFault, undoAfter } = field;
  const trouble = simulation.kafka.brokers.commitTrouble;
  const which = kind === "fatal-commit" ? "fatal" : random.pick(["refused", "unknownApplied", "unknownLost"] as const);
  const level = 0.2 + 0.7 * random.next();
  recordFault(kind, "", `${which} ${level.toFixed(2)} for ${ms} ms`);
  trouble[which] = level;
  undoAfter(kind, "", ms, () => (trouble[which] = 0));
}

function journalTrouble({ simulation, random, ms, recordFault, undoAfter }: FaultContext): void {
  const trouble = simulation.kafka.brokers.journalTrouble;
  const which = random.pick(["failed", "lostAnswer", "slow", "unreadable"] as const);
  const level = random.pick([0.3, 0.7, 1]);
  recordFault("journal-trouble", "", `${which} ${level} for ${ms} ms`);
  trouble[which] = level;
  undoAfter("journal-trouble", "", ms, () => (trouble[which] = 0));
}

/** The cell needs this long to write lost records again. */
const REPAIR_MS = 15_000;

/**
 * If nodes are alive, one of them must have read the whole journal. Otherwise this fault does nothing, because the cell
 * could not write the lost records again. If no node is alive, the records stay lost.
 */
function journalLoss({ simulation, random, recordFault }: FaultContext): void {
  const { kafka, nodes, history, now, settings } = simulation;
  const wasJustNow = history.events.some(
    (event) => event.type === "fault" && event.kind === "journal-loss" && event.at > now - REPAIR_MS,
  );
  if (wasJustNow) return;
  const { journalEnd: length } = simulation;
  const alive = [...nodes.values()].filter(({ name, core }) => core !== null && simulation.isAlive(name));
  const isRead = alive.length === 0 || alive.some(({ core }) => core!.replica.ids.readTo === length);
  // If the group's offsets are lost too, nothing records which tasks ran, and no guarantee is left to check.
  const losesOffsets = settings.faults.some((name) => ["offsets-lost", "foreign-commit", "replay"].includes(name));
  if (length < 2 || !isRead || (alive.length === 0 && losesOffsets)) return;
  const lost = Math.min(length - 1, 1 + random.below(random.pick([3, 30])));
  kafka.loseJournalEnd(lost);
  recordFault("journal-loss", "", `${lost} of ${length} records`);
}

const OF_COORDINATOR: Acts<"coordinator-quorum" | "session-expiry" | "lost-answers" | "stale-reads" | "slow-watches"> =
  {
    "coordinator-quorum": lastingFault("coordinator-quorum", ({ simulation }, isOn) => {
      simulation.coordinator.isAvailable = !isOn;
    }),
    "session-expiry": ({ simulation: { coordinator }, name, recordFault }) => {
      recordFault("session-expiry", name);
      coordinator.expireSessionOf(name);
    },
    "lost-answers": lostAnswers,
    "stale-reads": lastingFault("stale-reads", ({ simulation }, isOn) => simulation.coordinator.setStaleReads(isOn)),
    "slow-watches": slowWatches,
  };

const OF_LOG: Acts<
  | "move"
  | "rebalance-storm"
  | "lost-revocation"
  | "late-batches"
  | "slow-log"
  | "leaderless"
  | "broker-restart"
  | "rights-lost"
  | "log-down"
  | "log-flush"
  | "commit-trouble"
  | "fatal-commit"
  | "stale-commit-accepted"
  | "journal-trouble"
  | "journal-loss"
> = {
  move: ({ simulation: { kafka, settings }, scene, random, name, recordFault }) => {
    const partition = scene.partition >= 0 ? scene.partition : random.below(settings.partitions);
    recordFault("move", name, `partition ${partition}`);
    kafka.move(partition, name);
  },
  "rebalance-storm": storm,
  "lost-revocation": lastingFault(
    "lost-revocation",
    ({ simulation, name }, isOn) => {
      const { lostRevocation } = simulation.kafka.brokers;
      if (isOn) lostRevocation.add(name);
      else lostRevocation.delete(name);
    },
    "one node",
  ),
  "late-batches": ({ simulation, name, ms, recordFault, undoAfter }) => {
    const { lateBatches } = simulation.kafka.brokers;
    recordFault("other", name, `late batches, ${ms} ms`);
    lateBatches.add(name);
    undoAfter("other", name, ms, () => lateBatches.delete(name));
  },
  "slow-log": ({ simulation, random, name, ms, recordFault, undoAfter }) => {
    const { slowMs } = simulation.kafka.brokers.link;
    const moreMs = random.between(20, 2_000);
    recordFault("slow-log", name, `${moreMs} ms more for ${ms} ms`);
    slowMs.set(name, moreMs);
    undoAfter("slow-log", name, ms, () => slowMs.delete(name));
  },
  leaderless: ({ simulation: { kafka, settings }, random, ms, recordFault, undoAfter }) => {
    const partition = random.below(settings.partitions);
    recordFault("leaderless", "", `partition ${partition} for ${ms} ms`);
    kafka.setLeaderless(partition, true);
    undoAfter("leaderless", "", ms, () => kafka.setLeaderless(partition, false));
  },
  "broker-restart": ({ simulation: { kafka }, random, ms, recordFault, undoAfter }) => {
    const broker = random.below(kafka.settings.brokers);
    recordFault("broker-restart", "", `broker ${broker} is away for ${ms} ms`);
    kafka.setBrokerAway(broker, true);
    undoAfter("broker-restart", "", ms, () => kafka.setBrokerAway(broker, false));
  },
  "rights-lost": ({ simulation: { kafka }, random, ms, recordFault, undoAfter }) => {
    const toTopic = random.chance(0.5);
    recordFault("rights-lost", "", `to the ${toTopic ? "topic" : "group"} for ${ms} ms`);
    const set = (isLost: boolean): void => {
      if (!toTopic) return kafka.setGroupAway(isLost);
      for (const partition of kafka.log.keys()) kafka.setLeaderless(partition, isLost);
    };
    set(true);
    undoAfter("rights-lost", "", ms, () => set(false));
  },
  "log-down": lastingFault("cut-log", ({ simulation }, isOn) => {
    for (const each of simulation.names) simulation.setReach(each, "log", !isOn);
  }),
  "log-flush": ({ simulation: { kafka } }) => {
    for (const partition of kafka.log.keys()) kafka.flushLog(partition);
    kafka.flushOffsets();
  },
  "commit-trouble": (field) => commitTrouble(field, "commit-trouble"),
  "fatal-commit": (field) => commitTrouble(field, "fatal-commit"),
  "journal-trouble": journalTrouble,
  "journal-loss": journalLoss,
  "stale-commit-accepted": lastingFault("stale-commit-accepted", ({ simulation }, isOn) => {
    simulation.kafka.brokers.acceptsStaleCommits = isOn;
  }),
};

const OF_OUTSIDERS: Acts<"foreign-commit" | "offsets-lost" | "truncation" | "retention"> = {
  "foreign-commit": ({ simulation: { kafka, settings }, random, recordFault }) => {
    const partition = random.below(settings.partitions);
    const position = random.below(kafka.log[partition]!.length + 1);
    recordFault("foreign-commit", "", `${partition} to ${position}`);
    kafka.foreignCommit(partition, position);
  },
  "offsets-lost": ({ simulation: { kafka }, recordFault }) => {
    recordFault("offsets-lost", "");
    kafka.loseOffsets();
  },
  retention: ({ simulation: { kafka, settings }, random, recordFault }) => {
    const partition = random.below(settings.partitions);
    const from = kafka.committed[partition] ?? 0;
    if (from <= (kafka.logStart[partition] ?? 0)) return;
    recordFault("retention", "", `${partition} from ${from}`);
    kafka.raiseLogStart(partition, from);
  },
  truncation: ({ simulation: { kafka, highestCommit }, recordFault }) => {
    kafka.powerCut();
    kafka.committed.forEach((position, partition) => (highestCommit[partition] = position ?? 0));
    recordFault("truncation", "", `logs end at ${kafka.log.map(({ length }) => length).join()}`);
  },
};

const OF_USERS: Acts<
  "backlog" | "check-trouble" | "set-aside-trouble" | "slow-handlers" | "failing-handlers" | "nothing-succeeds"
> = {
  backlog: ({ simulation, workload }) => workload.backlog(simulation),
  "check-trouble": lastingFault("check-trouble", ({ workload, random }, isOn) => {
    workload.checkTrouble = isOn ? 0.2 + 0.8 * random.next() : 0;
  }),
  "set-aside-trouble": lastingFault("set-aside-trouble", ({ simulation }, isOn) => {
    const chance = isOn ? 0.35 : 0;
    Object.assign(simulation.kafka.brokers.sendTrouble, { failed: chance, lostAnswer: chance, slow: chance });
  }),
  "slow-handlers": lastingFault("slow-handlers", ({ workload }, isOn) => (workload.slowness = isOn ? 1 : 0)),
  "failing-handlers": lastingFault("failing-handlers", ({ workload, random }, isOn) => {
    workload.failing = isOn ? random.pick([0.3, 0.6, 1]) : 0;
  }),
  "nothing-succeeds": lastingFault("nothing-succeeds", ({ workload }, isOn) => (workload.isDown = isOn)),
};

export const OF_SERVICES = { ...OF_COORDINATOR, ...OF_LOG, ...OF_OUTSIDERS, ...OF_USERS };
