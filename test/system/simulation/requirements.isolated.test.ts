/**
 * S1 to S13 on whole nodes in virtual time, with each coordinator and under all checkers. `test/system/e2e/requirements` states
 * each requirement, and tests it on real servers.
 */
import { beforeAll, describe, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { CoreStatus } from "../../../src/admin/api/core-status.ts";
import { coreStatus } from "../../../src/node/inspect/read-core-status.ts";
import { cutFromPeers, freeze, kill, type LoadedCell, underLoad } from "./failover.ts";
import type { RunPlan } from "./handlers.ts";
import type { Run } from "./observer.ts";

beforeAll(loadKeyHash);

const BEFORE_EFFECT = { beforeMs: 12_000 };
const AFTER_EFFECT = { afterMs: 12_000 };

function waitFor({ cell }: LoadedCell, condition: () => boolean): void {
  if (!cell.until(condition, 120_000, 10)) throw new Error(`not within 120 s of virtual time: ${String(condition)}`);
}

function statusOf({ cell }: LoadedCell, name: string): CoreStatus {
  return coreStatus(cell.nodes.get(name)!.core!, cell.processOf(name).monotonicMs());
}

function runsOf({ cell }: LoadedCell, taskId: string): readonly Run[] {
  return cell.runsByTask.get(taskId) ?? [];
}

function isInSync({ cell }: LoadedCell, name: string): boolean {
  return cell.inSync.includes(cell.nodes.get(name)!.incarnation);
}

function checked(loaded: LoadedCell): string[] {
  return [...new Set(loaded.events("check-start").map(({ taskId }) => taskId))].sort();
}

/** Sends a task to a partition of this node, and waits until it runs. Only its first run follows `plan`. */
function startOn(loaded: LoadedCell, name: string, taskId: string, plan: Partial<RunPlan> = {}): Run {
  const { cell } = loaded;
  const usual = cell.handlers.behaviour;
  cell.handlers.behaviour = { ...usual, runPlan: (run) => ({ ...usual.runPlan(run, false), ...plan }) };
  cell.produce(cell.owner.indexOf(name), taskId, 1);
  waitFor(loaded, () => runsOf(loaded, taskId).length > 0);
  cell.advance(100);
  cell.handlers.behaviour = usual;
  return runsOf(loaded, taskId)[0]!;
}

/** Gives the partition of a running task to another node, which then has that task in doubt. */
function moveTo(loaded: LoadedCell, name: string, { partition }: Run): void {
  loaded.cell.fault("move", name);
  loaded.cell.kafka.move(partition, name);
  waitFor(loaded, () => statusOf(loaded, name).doubtful > 0);
}

describe.each([
  ["ZooKeeper", "zookeeper"],
  ["Kafka [long]", "kafka"],
] as const)("coordinated by %s", (_, coordinator) => {
  /** `act` gets an idle cell. Afterwards each task must have one effect, or the dead letter that `letters` names. */
  function requirement(title: string, act: (loaded: LoadedCell) => void, letters: Record<string, string> = {}): void {
    test(title, () =>
      underLoad({ coordinator, perSecond: 6, handlerMs: 20, handlerTimeoutMs: 100_000 }, (loaded) => {
        loaded.finish();
        act(loaded);
        loaded.finish();
        const written = loaded.events("set-aside").map(({ taskId, kind }) => [taskId, kind]);
        expect(written).toEqual(Object.entries(letters));
        for (const { taskId } of loaded.events("produced"))
          expect([taskId, loaded.cell.effects(taskId)]).toEqual([taskId, taskId in letters ? 0 : 1]);
      }),
    );
  }

  requirement("S1: every node runs tasks, and only the leader grants them", (loaded) => {
    const { cell } = loaded;
    const granting = new Set<string>();
    cell.onMoment = ({ name }, _, effects) => {
      if (effects.some((effect) => effect.type === "send" && effect.message.kind === "verdicts")) granting.add(name);
    };
    loaded.work(2_000);
    expect(new Set(cell.runs.map(({ node }) => node))).toEqual(new Set(cell.names));
    expect([...granting]).toEqual([loaded.leader]);
  });

  requirement("S2: a task waits for a silent node until the leader has removed it", (loaded) => {
    const { leader, member } = loaded;
    freeze(loaded, member);
    expect(isInSync(loaded, member)).toBe(true);
    startOn(loaded, leader, "waits");
    expect(isInSync(loaded, member)).toBe(false);
  });

  requirement("S3: a second record of a running task waits in doubt, and the task behind it runs", (loaded) => {
    const { cell, leader, member } = loaded;
    const first = startOn(loaded, leader, "twice", BEFORE_EFFECT);
    cell.produce(cell.owner.indexOf(member), "twice", 1);
    startOn(loaded, member, "behind");
    expect([first.outcome, cell.effects("behind"), statusOf(loaded, member).doubtful]).toEqual(["running", 1, 1]);
  });

  requirement("S4: a node commits its doubtful task only when the node that runs it has finished", (loaded) => {
    const run = startOn(loaded, loaded.leader, "held", BEFORE_EFFECT);
    moveTo(loaded, loaded.member, run);
    waitFor(loaded, () => loaded.cell.committed[run.partition]! > run.offset);
    expect([run.outcome, runsOf(loaded, "held").length, checked(loaded)]).toEqual(["success", 1, []]);
  });

  requirement("S5: after a crash, only the task that the check does not find runs again", (loaded) => {
    startOn(loaded, loaded.member, "done", AFTER_EFFECT);
    startOn(loaded, loaded.member, "undone", BEFORE_EFFECT);
    kill(loaded, loaded.member);
    loaded.finish();
    expect(checked(loaded)).toEqual(["done", "undone"]);
    expect([runsOf(loaded, "done").length, runsOf(loaded, "undone").length]).toEqual([1, 2]);
  });

  requirement("S6: a task is checked after its node has died, but not after its partition has moved", (loaded) => {
    const { leader, member } = loaded;
    moveTo(loaded, member, startOn(loaded, leader, "moved", BEFORE_EFFECT));
    loaded.finish();
    startOn(loaded, member, "interrupted", BEFORE_EFFECT);
    kill(loaded, member);
    loaded.finish();
    expect(checked(loaded)).toEqual(["interrupted"]);
  });

  requirement("S7: the leader remembers an executed task whose commit was refused", (loaded) => {
    const { cell, leader, member } = loaded;
    cell.fault("commit-trouble", "");
    cell.kafka.brokers.commitTrouble.refused = 1;
    const { partition, offset } = startOn(loaded, member, "uncommitted");
    waitFor(loaded, () => statusOf(loaded, member).counters.commitsRefused > 0);
    cell.advance(1_000);
    kill(loaded, member);
    expect([cell.committed[partition], statusOf(loaded, leader).leaderStatus!.ledger]).toEqual([offset, 1]);
    cell.kafka.brokers.commitTrouble.refused = 0;
    cell.healed("commit-trouble", "");
    loaded.finish();
    expect([runsOf(loaded, "uncommitted").length, checked(loaded)]).toEqual([1, []]);
  });

  requirement("S8: a node dies while it runs a task, and the node that waits for the task takes it over", (loaded) => {
    const { leader, member } = loaded;
    moveTo(loaded, leader, startOn(loaded, member, "held", BEFORE_EFFECT));
    kill(loaded, member);
    loaded.finish();
    expect(checked(loaded)).toEqual(["held"]);
    expect(runsOf(loaded, "held").map(({ node }) => node)).toEqual([member, leader]);
  });

  requirement("S9: a node that is cut off ends its handler, loses its partitions, and joins again", (loaded) => {
    const { cell, member } = loaded;
    const first = startOn(loaded, member, "cut", { outcome: "hang" });
    cutFromPeers(loaded, member, "silent");
    loaded.finish();
    expect(first.endedAt).toBeLessThan(runsOf(loaded, "cut")[1]!.startedAt);
    expect(cell.owner).not.toContain(member);
    cell.network.healAll();
    cell.healed("cut-peers", member);
    waitFor(loaded, () => cell.owner.includes(member));
    expect(startOn(loaded, member, "back").node).toBe(member);
  });

  requirement("S10: a new node takes no tasks before it has the leader's state", (loaded) => {
    const { cell, member } = loaded;
    cell.fault("drain", member);
    cell.drain(member);
    waitFor(loaded, () => !cell.isAlive(member));
    cutFromPeers(loaded, member, "silent");
    cell.start(member);
    const before = cell.runs.length;
    loaded.work(5_000);
    loaded.finish();
    expect([...cell.owner, ...cell.runs.slice(before).map(({ node }) => node)]).not.toContain(member);
    cell.network.healAll();
    cell.healed("cut-peers", member);
    waitFor(loaded, () => cell.owner.includes(member));
    expect(isInSync(loaded, member)).toBe(true);
    expect(startOn(loaded, member, "first").node).toBe(member);
  });

  requirement("S11: a leader is stopped until it is replaced, and comes back as a member", (loaded) => {
    const { cell, leader } = loaded;
    const { epoch } = cell;
    freeze(loaded, leader);
    loaded.work(2_000);
    loaded.finish();
    cell.continue(leader);
    cell.healed("stop", leader);
    waitFor(loaded, () => isInSync(loaded, leader) && cell.owner.includes(leader));
    expect(cell.epoch).toBeGreaterThan(epoch);
    expect(loaded.leader).not.toBe(leader);
    expect(startOn(loaded, leader, "back")).toMatchObject({ node: leader, epoch: cell.epoch });
  });

  requirement("S12: the leader's status agrees with Kafka's offsets and with the effects", (loaded) => {
    const { cell, leader, member } = loaded;
    const { partition, offset } = startOn(loaded, member, "stuck", BEFORE_EFFECT);
    startOn(loaded, member, "behind");
    cell.advance(3_000);
    const { peers } = statusOf(loaded, leader).leaderStatus!;
    const { progress } = peers.find(({ incarnation }) => incarnation === cell.nodes.get(member)!.incarnation)!;
    const row = progress.find(({ pid }) => pid === cell.partitionIdOf(partition));
    expect(row).toMatchObject({ delivered: offset + 2, claimed: offset + 2, executed: offset + 1, committed: offset });
    expect(cell.committed[partition]).toBe(offset);
  });

  requirement(
    "S13: every record ends as done, dead or parked, though a node dies and another joins",
    (loaded) => {
      const { cell, leader, member } = loaded;
      cell.handlers.behaviour.checkPlan = (taskId) => ({ ms: 0, answer: taskId === "unclear" ? "unknown" : "truth" });
      startOn(loaded, member, "bad", { outcome: "failed-for-good" });
      startOn(loaded, leader, "unclear", BEFORE_EFFECT);
      kill(loaded, leader);
      loaded.work(2_000);
      cell.start(leader);
      loaded.work(2_000);
    },
    { bad: "dead", unclear: "parked" },
  );
});
