/**
 * S13: in the end every record is done (its task has exactly one effect), dead or parked, even if one node is added and
 * another one is killed.
 */
import { expect, test } from "bun:test";
import type { NodeConfig } from "../../../../src/config/option-table.ts";
import type { FoundRecord } from "../../../support/read-topic.ts";
import { type LiveCell, type TestNode, withCell } from "../harness/cell.ts";
import type { TaskWork } from "../harness/tasks.ts";
import type { NewTask } from "../harness/topics.ts";

const PARTITIONS = 6;
const ATTEMPTS = 3;
const RETRY = { attempts: ATTEMPTS, delaysMs: [20] };
const OPTIONS: Partial<NodeConfig> = {
  handlerTimeoutMs: 1_500,
  checkBackoffMs: 50,
  checkAttemptsMax: 2,
  unknownMax: 3,
  // These times are long, so that a node does not end itself when a busy machine delays a handler.
  abortGraceMs: 1_500,
  quarantineMarginMs: 1_600,
  isolationGraceMs: 4_700,
  isolateAfterMs: 6_200,
  uncleanStartAfterMs: 8_000,
  kafkaSessionMs: 6_500,
  kafkaRebalanceMs: 6_500,
};

type End = "done" | "dead" | "parked" | "done or parked";

interface Produced {
  readonly origin: string;
  readonly taskId: string;
  readonly end: End;
  /** The reason in the headers of the dead or parked record. */
  readonly reason: string;
}

interface Kind extends Omit<NewTask, "partition"> {
  readonly end: End;
  readonly reason?: string;
}

const named = (prefix: string, count: number, kind: Omit<Kind, "id">): Kind[] =>
  Array.from({ length: count }, (_, index) => ({ ...kind, id: `${prefix}-${index}` }));
/** How many records of the first wave end as dead letters. */
const DEAD = 9 + 6;
const never: TaskWork = { gate: "never" };

function waves(): readonly [Kind[], Kind[]] {
  const quick = named("quick", 120, { end: "done" });
  const slow = named("slow", 60, { end: "done", work: { ms: 150 } });
  const first = [
    ...quick,
    ...Array.from({ length: 60 }, (): Kind => ({ end: "done" })),
    ...slow,
    ...named("flaky", 12, { end: "done", work: { fail: ATTEMPTS - 1 } }),
    ...named("bad", 9, { end: "dead", reason: "attempts", work: { fail: 99 } }),
    ...named("broken", 6, { end: "dead", reason: "invalid", value: "{ no json" }),
    ...named("stuck", 6, { end: "dead", reason: "attempts", work: never }),
    ...named("torn", 6, { end: "parked", reason: "unknown", work: { ...never, check: "says-unknown" } }),
    ...quick.slice(0, 30),
  ];
  const second = [
    ...named("later", 60, { end: "done", work: { gate: "killed" } }),
    ...quick.slice(0, 60),
    ...slow.slice(0, 30),
    // These records have the ids of quick tasks, but another payload. While the cell still knows the first record, the
    // second one is parked as a conflict.
    ...quick
      .slice(60, 66)
      .map(({ id }): Kind => ({ id: id!, end: "done or parked", reason: "conflict", work: { ms: 1 } })),
  ];
  return [first, second];
}

class Ledger {
  readonly records: Produced[] = [];
  readonly #ends: number[] = Array.from({ length: PARTITIONS }, () => 0);
  readonly #cell: LiveCell;

  constructor(cell: LiveCell) {
    this.#cell = cell;
  }

  async produce(kinds: readonly Kind[]): Promise<void> {
    const tasks = kinds.map((kind, index) => ({ ...kind, partition: index % PARTITIONS }));
    await this.#cell.produce(tasks);
    for (const { partition, id, end, reason = "" } of tasks) {
      const origin = `${this.#cell.topic}:${partition}:${this.#ends[partition]!++}`;
      this.records.push({ origin, taskId: id ?? origin, end, reason });
    }
  }

  /** `produce` counts the offsets itself. The counts are right only if Kafka has exactly the produced records. */
  async verify(): Promise<void> {
    const offsets = await this.#cell.offsets();
    expect(offsets.toSorted((a, b) => a.partition - b.partition).map((each) => each.logEnd)).toEqual(this.#ends);
  }
}

function interruptible(cell: LiveCell, node: TestNode): string[] {
  const begun = cell.effects().filter((line) => line.kind === "start" && line.node === node.name);
  const ids = begun.map((line) => line.taskId).filter((id) => id.startsWith("later-"));
  return ids.filter((id) => cell.effectsOf(id).length === 0);
}

/** A record may have been written twice. Then both copies must have the same reason. */
function byOrigin(records: readonly FoundRecord[]): Map<string, FoundRecord> {
  const found = new Map<string, FoundRecord>();
  for (const record of records) {
    const origin = record.headers["vouch-origin"] ?? "";
    const reason = record.headers["vouch-reason"]!;
    expect(reason).toBe(found.get(origin)?.headers["vouch-reason"] ?? reason);
    found.set(origin, record);
  }
  return found;
}

test("S13: every record ends in exactly one state: done, dead or parked", async () => {
  await withCell({ partitions: PARTITIONS, tasks: { retry: RETRY }, options: OPTIONS }, async (cell) => {
    const ledger = new Ledger(cell);
    const [first, second] = waves();
    const effects = (): number => cell.executed().length;

    await ledger.produce(first);
    await cell.waitFor("work under way", () => effects() > 60);
    await cell.addNode();
    await cell.waitFor("what must be dead to be dead", async () => {
      await cell.cores(); // updates the counters
      return cell.counter("dead") >= DEAD;
    });
    const [victim] = (await cell.followers()) as [TestNode];
    await ledger.produce(second);
    await cell.waitFor("the victim at work", async () => {
      await cell.cores(); // the victim's counters are lost when it dies
      return interruptible(cell, victim).length > 2;
    });
    await victim.kill();
    cell.openGate("killed");
    const interrupted = interruptible(cell, victim);
    const victims = new Set(cell.effects().flatMap((line) => (line.node === victim.name ? [line.taskId] : [])));
    expect(interrupted.length).toBeGreaterThan(0);
    await victim.restart();
    await cell.settled();
    await ledger.verify();

    const dead = byOrigin(await cell.readSideTopic("dead"));
    const parked = byOrigin(await cell.readSideTopic("parked"));
    const effectsOf = new Map<string, number>();
    const startsOf = new Map<string, number>();
    for (const { kind, taskId } of cell.effects()) {
      const counts = kind === "effect" ? effectsOf : startsOf;
      counts.set(taskId, (counts.get(taskId) ?? 0) + 1);
    }

    const ends = ledger.records.map((record) => {
      const states = [
        ...(dead.has(record.origin) ? ["dead"] : []),
        ...(parked.has(record.origin) ? ["parked"] : []),
        ...(!dead.has(record.origin) && !parked.has(record.origin) && effectsOf.get(record.taskId) === 1
          ? ["done"]
          : []),
      ];
      return { ...record, states };
    });
    expect(ends.filter(({ states, end }) => states.length !== 1 || !end.split(" or ").includes(states[0]!))).toEqual(
      [],
    );
    const inState = (state: string): number => ends.filter(({ states }) => states[0] === state).length;
    expect(inState("done") + inState("dead") + inState("parked")).toBe(ledger.records.length);
    expect(dead.size).toBe(inState("dead"));
    expect(parked.size).toBe(inState("parked"));
    expect([...effectsOf].filter(([, count]) => count !== 1)).toEqual([]);
    expect(effectsOf.size).toBe(120 + 60 + 60 + 12 + 60);

    for (const { origin, taskId, reason, states } of ends) {
      const record = dead.get(origin) ?? parked.get(origin);
      if (record === undefined) continue;
      expect(record.headers).toMatchObject({ "task-id": taskId, "vouch-reason": reason, "vouch-origin": origin });
      const attempts = reason === "invalid" ? 0 : ATTEMPTS;
      if (states[0] === "dead") expect(record.headers["vouch-attempts"]).toBe(String(attempts));
      if (taskId.startsWith("bad-")) expect(record.headers["vouch-error"]).toContain("was told to fail");
      const value = new TextDecoder().decode(record.value ?? undefined);
      if (taskId.startsWith("bad-")) expect(JSON.parse(value)).toEqual({ fail: 99 });
      if (taskId.startsWith("broken-"))
        expect([value, record.headers["vouch-error"]]).toEqual(["{ no json", expect.stringMatching(/JSON/)]);
    }
    for (const [taskId, starts] of startsOf) {
      if (/^(bad|flaky)-/.test(taskId)) expect(starts).toBeGreaterThanOrEqual(ATTEMPTS);
      // Allow one more run, because the leader cannot know whether the killed node had started the task.
      const uncounted = victims.has(taskId) ? 1 : 0;
      if (taskId.startsWith("stuck-")) expect(starts).toBeLessThanOrEqual(ATTEMPTS + uncounted);
    }
    expect(cell.doubtsSettled("attestedExecuted") + cell.doubtsSettled("waitedForHolder")).toBeGreaterThan(0);
    const checked = new Set(cell.checks().map((line) => line.taskId));
    expect(interrupted.filter((id) => !checked.has(id))).toEqual([]);
    expect(cell.judgement()).toMatchObject({ tokensFell: 0, withoutStart: 0, executedTwice: 0 });
  });
});
