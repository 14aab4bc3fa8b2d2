import { expect, test } from "bun:test";
import { VouchError } from "../../../../src/util/errors.ts";
import type { DirectTopic } from "../../../../src/backends/task-log/task-log.ts";
import { Bench, type BenchMember } from "./bench.ts";

const TOPIC = "tasks.journal";
const bytes = (content: string): Uint8Array => Buffer.from(content);

function open(bench: Bench): { readonly member: BenchMember; readonly journal: DirectTopic } {
  const member = bench.startAll("a")[0]!;
  member.process.enter(() => void member.log.admin().createTopic(TOPIC, 1));
  bench.time.advance(100);
  return { member, journal: member.log.journal(TOPIC) };
}

/** Returns an array that is empty until the call has ended. Then it has the result or the error. */
function call({ process }: BenchMember, start: () => Promise<unknown>): unknown[] {
  const results: unknown[] = [];
  process.enter(() => {
    start().then(
      (result) => results.push(result),
      (error: unknown) => results.push(error instanceof VouchError ? error.code : String(error)),
    );
  });
  return results;
}

const values = (bench: Bench): string[] =>
  bench.kafka.journal(TOPIC).map(({ value }) => Buffer.from(value!).toString());

test("`journalTrouble` makes an append fail, lose its answer, or reach the log late", () => {
  for (const [trouble, result, written, withinMs] of [
    ["failed", "unavailable", 0, 50],
    ["lostAnswer", "unavailable", 1, 11_000],
    ["slow", 1, 1, 6_000],
  ] as const) {
    const bench = new Bench(1);
    const { member, journal } = open(bench);
    const { journalTrouble } = bench.kafka.brokers;
    Object.assign(journalTrouble, { [trouble]: 1, slowMs: [5_000, 5_000] });
    const results = call(member, () => journal.append([bytes("x")]));
    bench.time.advance(withinMs / 2);
    expect(values(bench)).toHaveLength(trouble === "slow" ? 0 : written);
    bench.time.advance(withinMs);
    expect([trouble, results, values(bench).length]).toEqual([trouble, [result], written]);
  }
});

test("a slow append can reach the log after later ones", () => {
  const bench = new Bench(1);
  const { member, journal } = open(bench);
  const { journalTrouble } = bench.kafka.brokers;
  Object.assign(journalTrouble, { slow: 1, slowMs: [15_000, 15_000] });
  const first = call(member, () => journal.append([bytes("first")]));
  bench.time.advance(100);
  journalTrouble.slow = 0;
  const second = call(member, () => journal.append([bytes("second")]));
  bench.time.advance(11_000);
  expect([first, second]).toEqual([["unavailable"], [1]]);
  bench.time.advance(5_000);
  expect(values(bench)).toEqual(["second", "first"]);
});

test("while the log is cut off, unreadable or away, calls fail, and a waiting read goes on afterwards", () => {
  const bench = new Bench(1);
  const { member, journal } = open(bench);
  const { brokers } = bench.kafka;
  const faults: readonly ((isOn: boolean) => unknown)[] = [
    (isOn) => (isOn ? bench.cut.add("a") : bench.cut.delete("a")),
    (isOn) => (brokers.journalTrouble.unreadable = isOn ? 1 : 0),
    (isOn) => bench.kafka.setBrokerAway(0, isOn),
  ];
  for (const set of faults) {
    set(true);
    const failed = [call(member, () => journal.read(0, 500)), call(member, () => journal.ends())];
    bench.time.advance(11_000);
    expect(failed).toEqual([["unavailable"], ["unavailable"]]);
    set(false);
  }
  const waiting = call(member, () => journal.read(0, 60_000));
  bench.time.advance(20_000);
  expect(waiting).toEqual([]);
  call(member, () => journal.append([bytes("x")]));
  bench.time.advance(100);
  expect(waiting).toMatchObject([{ records: [{ offset: 0 }], next: 1, logStart: 0, logEnd: 1 }]);
});

test("a power cut takes no record of a journal", () => {
  const bench = new Bench(1);
  const { member, journal } = open(bench);
  bench.append(0, 5);
  call(member, () => journal.append([bytes("kept")]));
  bench.time.advance(100);
  bench.kafka.powerCut();
  expect([bench.kafka.log[0]!.length, values(bench)]).toEqual([0, ["kept"]]);
});
