import { describe, expect, test } from "bun:test";
import { VouchError } from "../../../../src/util/errors.ts";
import { Bench, SESSION_MS, type BenchMember } from "./bench.ts";

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, index) => from + index);

function one(bench: Bench): BenchMember {
  return bench.startAll("a")[0]!;
}

function two(bench: Bench): [BenchMember, BenchMember] {
  return bench.startAll("a", "b") as [BenchMember, BenchMember];
}

function rebalance(bench: Bench, member: BenchMember): void {
  const { generation } = member;
  bench.kafka.rebalance();
  bench.until(() => member.generation > generation && member.reads);
}

describe("groups", () => {
  test("a rebalance waits for every `onRevoke`, and until then commits of the old generation are accepted", () => {
    const bench = new Bench(2);
    const [a, b] = two(bench);
    const barrier = Promise.withResolvers<void>();
    a.barrier = barrier.promise;
    const before = bench.kafka.generation;
    bench.kafka.rebalance();
    bench.time.advance(2_000);
    expect([bench.kafka.generation, a.reads, b.reads]).toEqual([before, false, false]);
    a.commit(0, 3);
    bench.time.advance(100);
    a.process.enter(() => barrier.resolve());
    bench.until(() => a.reads && b.reads);
    a.commit(0, 4, before);
    bench.time.advance(100);
    expect(a.outcomes).toEqual(["committed", "refused"]);
    expect(bench.kafka.committed[0]).toBe(3);
  });

  test("a member that was thrown out cannot commit, even while its generation goes on", () => {
    const bench = new Bench(2);
    const [a, b] = two(bench);
    b.barrier = Promise.withResolvers<void>().promise; // `onRevoke` of b never ends, so no new generation begins
    a.process.stop();
    bench.time.advance(SESSION_MS + 500);
    expect(bench.kafka.generation).toBe(a.generation);
    a.process.continue();
    a.commit(0, 5);
    bench.time.advance(50);
    expect(a.outcomes).toEqual(["refused"]);
  });

  test("a process that stops for less than its session causes no rebalance", () => {
    const bench = new Bench(2);
    const [a] = two(bench);
    const before = bench.kafka.generation;
    a.process.stop();
    bench.time.advance(SESSION_MS - 1_000);
    a.process.continue();
    bench.time.advance(20_000);
    expect(bench.kafka.generation).toBe(before);
  });

  test("a member that is cut off loses its partitions, and joins again after the cut", () => {
    const bench = new Bench(2);
    const [a, b] = two(bench);
    bench.cut.add("a");
    bench.until(() => b.owned().length === 2);
    bench.until(() => !a.reads);
    bench.time.advance(30_000);
    expect(a.assignments).toHaveLength(1);
    bench.cut.delete("a");
    expect(bench.until(() => a.owned().length === 1 && b.owned().length === 1)).toBeLessThan(5_000);
  });

  test("`move` gives a partition to the named node until the next rebalance", () => {
    const bench = new Bench(6);
    const [a, b] = two(bench);
    const [from, to] = a.owned().includes(5) ? [a, b] : [b, a];
    bench.kafka.move(5, to.process.name);
    bench.until(() => to.owned().includes(5) && from.owned().length === 2);
    expect(bench.kafka.owner[5]).toBe(to.process.name);
    bench.kafka.rebalance();
    bench.until(() => a.owned().length === 3 && b.owned().length === 3);
  });

  test("a member that is not notified of a rebalance reads on until its commit is refused, or the fault is over", () => {
    for (let seed = 1; seed <= 16; seed++) {
      const bench = new Bench(2, {}, seed);
      const [a, b] = two(bench);
      const [partition] = a.owned() as [number];
      const { generation: old, revokes } = a;
      bench.kafka.brokers.lostRevocation.add("a");
      bench.kafka.rebalance();
      bench.until(() => b.generation > old);
      bench.append(partition, 5);
      bench.until(() => a.offsets(partition).length === 5);
      expect([a.generation, a.batches.at(-1)!.generation, a.revokes]).toEqual([old, old, revokes]);
      if (seed % 2 === 0) {
        a.commit(partition, 5);
        bench.until(() => a.revokes === revokes + 1);
        expect(a.outcomes).toEqual(["refused"]);
      }
      bench.kafka.brokers.lostRevocation.delete("a");
      bench.until(() => a.generation > old && a.generation === b.generation && a.reads && b.reads);
      expect([...a.owned(), ...b.owned()].toSorted((x, y) => x - y)).toEqual([0, 1]);
    }
  });

  test("under random faults, members read only between an assignment and the next revocation", () => {
    for (let seed = 1; seed <= 20; seed++) {
      const bench = new Bench(5, { prefetchChance: 0.3 }, seed);
      const members = bench.startAll("a", "b", "c");
      const faults = bench.random.split("faults");
      for (let round = 0; round < 30; round++) {
        const member = faults.pick(members);
        const what = faults.below(4);
        if (what === 0) bench.kafka.rebalance();
        else if (what === 1) bench.cut.add(member.process.name);
        else if (what === 2) bench.cut.clear();
        else if (member.process.state === "running") member.process.stop();
        else member.process.continue();
        bench.append(faults.below(5), 3);
        bench.time.advance(faults.below(4_000));
      }
      bench.cut.clear();
      for (const { process } of members) process.continue();
      bench.until(() => members.flatMap((member) => member.owned()).length === 5);
      bench.until(() => new Set(members.map(({ generation }) => generation)).size === 1);
      for (const member of members) {
        expect([member.deliveredOutside, member.revokes]).toEqual([0, member.assignments.length]);
        const generations = member.assignments.map(({ generation }) => generation);
        expect(generations).toEqual([...new Set(generations)].toSorted((x, y) => x - y));
      }
    }
  });
});

describe("commits", () => {
  test("a cut loses a commit or its answer, and the outcome is unknown", () => {
    const bench = new Bench(1, { latencyMs: [10, 10] });
    const a = one(bench);
    for (const [cutAfterMs, applied] of [
      [0, null],
      [5, null],
      [15, 1],
    ] as const) {
      if (cutAfterMs === 0) bench.cut.add("a");
      a.commit(0, 1);
      bench.time.advance(cutAfterMs);
      bench.cut.add("a");
      bench.time.advance(8);
      bench.cut.clear();
      bench.time.advance(9_900 - cutAfterMs);
      expect(a.outcomes).toEqual([]);
      bench.time.advance(200);
      expect(a.outcomes.splice(0)).toEqual(["unknown"]);
      expect(bench.kafka.committed[0]).toBe(applied);
    }
  });

  test("`unknownApplied` stores a commit, `unknownLost` loses it, and both outcomes are unknown", () => {
    for (const trouble of ["unknownApplied", "unknownLost"] as const) {
      const bench = new Bench(1);
      const a = one(bench);
      bench.kafka.brokers.commitTrouble[trouble] = 1;
      for (let position = 1; position <= 20; position++) a.commit(0, position);
      bench.time.advance(11_000);
      expect(a.outcomes).toEqual(Array.from({ length: 20 }, () => "unknown"));
      expect(bench.kafka.committed[0]).toBe(trouble === "unknownApplied" ? 20 : null);
    }
  });

  test("a rebalance follows a refused commit, but not a fatal one", () => {
    for (let seed = 1; seed <= 4; seed++) {
      const bench = new Bench(2, {}, seed);
      const [a, b] = two(bench);
      const before = bench.kafka.generation;
      const { commitTrouble } = bench.kafka.brokers;
      commitTrouble.refused = 1;
      a.commit(0, 5);
      bench.until(() => a.outcomes.length === 1);
      commitTrouble.refused = 0;
      bench.until(() => a.generation > before && a.reads && b.generation === a.generation && b.reads);
      commitTrouble.fatal = 1;
      a.commit(0, 5);
      bench.time.advance(5_000);
      expect(a.outcomes).toEqual(["refused", "fatal"]);
      expect(bench.kafka.committed[0]).toBeNull();
      expect(a.generation).toBe(bench.kafka.generation);
    }
  });

  test("too much metadata for one partition is fatal, but the commit's other partitions are stored", () => {
    const bench = new Bench(2);
    const a = one(bench);
    const commits = ["x".repeat(4_097), "fits"].map((metadata, partition) => {
      return { topic: "tasks", position: 1, partition, metadata };
    });
    const outcomes: string[] = [];
    a.process.enter(() => {
      void a.consumer.commit(a.generation, commits).then(({ outcome }) => outcomes.push(outcome));
    });
    bench.time.advance(100);
    expect(outcomes).toEqual(["fatal"]);
    expect(bench.kafka.committed).toEqual([null, 1]);
  });

  test("acceptsStaleCommits: a commit of an earlier generation is stored", () => {
    const bench = new Bench(1);
    const a = one(bench);
    const old = a.generation;
    rebalance(bench, a);
    a.commit(0, 5, old);
    bench.time.advance(100);
    bench.kafka.brokers.acceptsStaleCommits = true;
    a.commit(0, 6, old);
    bench.time.advance(100);
    expect(a.outcomes).toEqual(["refused", "committed"]);
    expect(bench.kafka.committed[0]).toBe(6);
  });

  test("commits of one member arrive in the order in which they were sent", () => {
    const bench = new Bench(1, { latencyMs: [1, 200] });
    const seen: number[] = [];
    bench.kafka.onCommitted = ({ position }) => void seen.push(position);
    const a = one(bench);
    for (const position of range(1, 51)) a.commit(0, position);
    bench.time.advance(2_000);
    expect(seen).toEqual(range(1, 51));
  });

  test("the next assignment shows foreign commits and lost offsets", () => {
    const bench = new Bench(2);
    const a = one(bench);
    const shown = (): unknown => {
      rebalance(bench, a);
      return a.assignments.at(-1)!.partitions.map(({ committed, metadata }) => [committed, metadata]);
    };
    a.commit(0, 4, undefined, "mine");
    bench.time.advance(100);
    bench.kafka.foreignCommit(1, 8);
    expect(shown()).toEqual([
      [4, "mine"],
      [8, ""],
    ]);
    bench.kafka.loseOffsets();
    expect(shown()).toEqual([
      [null, ""],
      [null, ""],
    ]);
  });
});

describe("the log", () => {
  test("batches cover gaps, but do not deliver them", () => {
    const bench = new Bench(1, { batchRecords: [1, 7] });
    bench.kafka.gap(0, 3);
    bench.append(0, 40);
    bench.kafka.gap(0, 5);
    bench.append(0, 2);
    bench.kafka.gap(0, 4);
    const a = one(bench);
    bench.until(() => a.batches.at(-1)?.nextPosition === 54);
    expect(a.offsets(0)).toEqual([...range(3, 43), 48, 49]);
    expect(a.batches.map(({ fetchedFrom }) => fetchedFrom)).toEqual([
      0,
      ...a.batches.slice(0, -1).map(({ nextPosition }) => nextPosition),
    ]);
  });

  test("a batch that was fetched before a pause can arrive after it", () => {
    const bench = new Bench(1, { prefetchChance: 1, prefetchMs: [50, 50], batchRecords: [2, 2] });
    bench.append(0, 6);
    const a = one(bench);
    bench.until(() => bench.kafka.brokers.heldBatches === 1);
    bench.time.advance(20);
    a.process.enter(() => a.consumer.pause("tasks", 0));
    bench.time.advance(500);
    expect(a.batches.map(({ fetchedFrom }) => fetchedFrom)).toEqual([0, 2, 4]);
  });

  test("a rebalance drops the batches that a client holds back, but with `lateBatches` they still arrive", () => {
    for (const late of [false, true]) {
      const bench = new Bench(1, { prefetchChance: 1, prefetchMs: [2_000, 2_000] });
      const a = one(bench);
      const old = a.generation;
      if (late) bench.kafka.brokers.lateBatches.add("a");
      for (let i = 0; bench.kafka.brokers.heldBatches === 0 && i < 20; i++) {
        bench.append(0, 1);
        bench.time.advance(200);
      }
      a.batches.length = 0;
      rebalance(bench, a);
      bench.time.advance(4_500);
      expect(a.deliveredOutside).toBe(0);
      expect(a.batches.some(({ generation }) => generation === old)).toBe(late);
      expect(a.batches.some(({ generation }) => generation === a.generation)).toBe(true);
    }
  });

  test("a power cut loses records and commits that were not flushed, and new records get the lost offsets", () => {
    const bench = new Bench(2);
    for (const partition of [0, 1]) bench.append(partition, 4);
    const a = one(bench);
    bench.until(() => a.offsets(0).length === 4);
    a.commit(0, 2);
    bench.time.advance(100);
    bench.kafka.flushLog(0);
    bench.kafka.flushOffsets();
    const { generation } = a;
    bench.append(0, 6);
    bench.until(() => a.offsets(0).length === 10);
    a.commit(0, 10);
    a.commit(1, 4);
    bench.time.advance(100);
    rebalance(bench, a);
    bench.kafka.powerCut();
    expect(bench.kafka.log.map(({ length }) => length)).toEqual([4, 0]);
    expect(bench.kafka.committed).toEqual([2, null]);
    bench.append(0, 3);
    a.batches.length = 0;
    bench.until(() => a.offsets(0).length === 5);
    expect(a.generation).toBe(generation + 1);
    expect(a.offsets(0)).toEqual(range(2, 7));
    expect(a.batches.map(({ leaderEpoch }) => leaderEpoch)).toEqual([0, 1]);
  });

  test("a member finds out that the log lost records it had read, even if new records took their offsets", () => {
    for (const flushed of [8, 7]) {
      const bench = new Bench(1);
      bench.positions = ({ partitions }) =>
        partitions.map(({ topic, partition, committed }) => {
          const position = committed ?? 0;
          const logEpoch = committed === null ? -1 : 0;
          return { topic, partition, position, paused: false, known: { readTo: position, logEpoch } };
        });
      bench.append(0, flushed);
      bench.kafka.flushLog(0);
      bench.append(0, 8 - flushed);
      const a = one(bench);
      bench.until(() => a.offsets(0).length === 8);
      a.commit(0, 8);
      bench.time.advance(100);
      bench.kafka.flushOffsets();
      bench.kafka.powerCut();
      bench.append(0, 12 - flushed);
      a.batches.length = 0;
      a.problems.length = 0;
      bench.time.advance(5_000);
      // Member `a` has joined again, and may have got records and problems twice.
      const seen = [a.offsets(0), a.problems].map((each) => [...new Set<string | number>(each)]);
      expect(seen).toEqual(flushed === 8 ? [range(8, 12), []] : [[], ["0 truncated"]]);
    }
  });

  test("a position below the start of the log is out of range", () => {
    const bench = new Bench(1);
    bench.append(0, 10);
    const a = one(bench);
    bench.until(() => a.offsets(0).length === 10);
    bench.kafka.raiseLogStart(0, 8);
    a.process.enter(() => a.consumer.seek("tasks", 0, 3));
    bench.time.advance(500);
    expect(a.problems).toEqual(["0 out-of-range"]);
  });

  test("`sendTrouble` makes a write to `<topic>.dead` fail, lose its answer or take long", () => {
    const bench = new Bench(1);
    const a = one(bench);
    const seen: unknown[] = [];
    bench.kafka.onSideTopicWrite = ({ kind, reason, partition, offset }) =>
      void seen.push([kind, reason, partition, offset]);
    const producer = a.log.producer();
    a.process.enter(() => void a.log.admin().createTopic("tasks.dead", 1));
    bench.time.advance(100);
    const { sendTrouble } = bench.kafka.brokers;
    for (const [trouble, written, result] of [
      [null, 1, "sent"],
      ["failed", 0, "unavailable"],
      ["refused", 0, "task-log"],
      ["lostAnswer", 1, "unavailable"],
      ["slow", 1, "sent"],
    ] as const) {
      if (trouble !== null) sendTrouble[trouble] = 1;
      const results: string[] = [];
      const headers = { "vouch-origin": "tasks:0:7", "vouch-reason": "why" };
      a.process.enter(() => {
        producer.send("tasks.dead", [{ value: "x", headers }]).then(
          () => results.push("sent"),
          (error: unknown) => results.push(error instanceof VouchError ? error.code : String(error)),
        );
      });
      bench.time.advance(90);
      expect(results).toHaveLength(trouble === "slow" || trouble === "lostAnswer" ? 0 : 1);
      bench.time.advance(11_000);
      expect([trouble, results, seen.splice(0)]).toEqual([
        trouble,
        [result],
        written === 1 ? [["dead", "why", 0, 7]] : [],
      ]);
      if (trouble !== null) sendTrouble[trouble] = 0;
    }
  });
});
