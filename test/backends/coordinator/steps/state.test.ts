/** The pure function of the Kafka coordinator: random logs, and the stored format. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { findReplay } from "../../../../src/backends/coordinator/kafka/replay.ts";
import {
  applyRecord,
  type CellState,
  emptyState,
  encodeState,
  sessionOf,
  versionOf,
} from "../../../../src/backends/coordinator/kafka/state.ts";
import {
  encodeSnapshot,
  encodeStep,
  type Header,
  type Request,
} from "../../../../src/backends/coordinator/kafka/steps.ts";
import type { DirectTopic } from "../../../../src/backends/task-log/task-log.ts";
import { NewerFormatError } from "../../../../src/util/errors.ts";
import { Random } from "../../../system/simulation/random.ts";

const LARGE = "ü\u{1f600}".repeat(30_000);

/** What a process that starts computes, if the log begins at `logStart`. */
async function replayed(log: readonly Uint8Array[], logStart: number): Promise<CellState | null> {
  const ends = { logStart, logEnd: log.length };
  const read = async (position: number) => {
    const records = log.slice(position, position + 7).map((value, index) => ({ offset: position + index, value }));
    return { ...ends, records, next: position + records.length };
  };
  const replay = await findReplay({ read } as unknown as DirectTopic, ends);
  for (const record of replay?.records ?? []) applyRecord(replay!.state, record);
  return replay?.state ?? null;
}

/** Five processes with three node ids. Their records land in order, late, twice or never. */
class RandomLog {
  readonly state = emptyState();
  readonly log: Uint8Array[] = [];
  readonly results = new Set<string>();
  /** The offset as of which the last complete snapshot was taken. */
  snapshotAt = 0;
  readonly #random: Random;
  readonly #writers = Array.from({ length: 5 }, (_, index) => ({ index, seq: 0, queue: [] as Uint8Array[] }));
  readonly #late: Uint8Array[] = [];
  readonly #changes = new Set<string>();
  readonly #ended = new Set<number>();
  readonly #leaders = new Map<number, string>();
  readonly #snapshotParts = new Map<string, number>();

  constructor(seed: number) {
    this.#random = new Random(seed);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.between(0, items.length - 1)]!;
  }

  #request(index: number): Request {
    const { state } = this;
    const epoch = Math.max(0, state.epoch - this.#pick([0, 0, 0, 1]));
    const name = this.#pick(["in-sync", "pauses"]);
    const value = this.#random.chance(0.02) ? LARGE : String(state.next);
    const put = { type: "put", name, value, version: versionOf(state, name) } as const;
    const other = this.#pick([...state.sessions, { writer: "nobody", lastOffset: 0 }]);
    const join = { type: "join", nodeId: `n${index % 3}`, bootId: "b", sessionMs: 6_000, member: "" } as const;
    const elect = { type: "elect", known: 0, leaseMs: 3_000, isReplaceable: index > 0 } as const;
    return this.#pick<Request>([
      { type: "create", uuid: String(index).repeat(32), epoch: index },
      this.#pick([join, join, { ...join, replaces: other.writer }]),
      this.#pick<Request>([{ type: "leave" }, { type: "read" }, { type: "update", member: value }]),
      this.#pick<Request>([
        { type: "resign", epoch },
        { type: "beat", epoch },
      ]),
      { type: "expire", session: other.writer, lastOffset: other.lastOffset },
      this.#pick([elect, { ...elect, replaces: epoch }, { ...elect, known: epoch + 3 }]),
      this.#pick([put, { ...put, isVisitor: true }, { ...put, version: undefined }]),
      { ...put, version: undefined, epoch },
    ]);
  }

  advance(): void {
    const { state } = this;
    const random = this.#random;
    const writer = this.#pick(this.#writers);
    if (writer.queue.length === 0) {
      const header: Header = { writer: `w${writer.index}`, seq: ++writer.seq, after: [state.next, state.hash] };
      writer.queue = random.chance(0.02)
        ? encodeSnapshot(header, state.bytes, encodeState(state))
        : encodeStep(header, this.#request(writer.index));
      if (random.chance(0.5)) return;
    }
    const value = writer.queue.shift()!;
    if (random.chance(0.2)) this.#late.push(value);
    if (random.chance(0.9)) this.#append(value);
    if (this.#late.length > 0 && random.chance(0.2)) this.#append(this.#pick(this.#late));
  }

  #append(value: Uint8Array): void {
    const { state } = this;
    const before = { ...state, sessions: structuredClone(state.sessions), records: new Map(state.records) };
    const { step, outcome } = applyRecord(state, { offset: this.log.push(value) - 1, value })!;
    const id = `${step.writer}/${step.seq}`;
    this.results.add(outcome.result);
    if (step.type === "snapshot" && step.index === (this.#snapshotParts.get(id) ?? 0)) {
      this.#snapshotParts.set(id, step.index + 1);
      if (step.index === step.count - 1) this.snapshotAt = Math.max(this.snapshotAt, step.after[0]);
    }
    const joins = state.sessions.map(({ joinedAt }) => joinedAt);
    const { leader } = state;
    const hasChanged =
      leader !== before.leader ||
      state.uuid !== before.uuid ||
      joins.join() !== before.sessions.map(({ joinedAt }) => joinedAt).join() ||
      [...state.records].some(([name, record]) => record !== before.records.get(name));
    const own = sessionOf(before, step.writer);
    const holds = {
      "a void step changes nothing": outcome.result === "applied" || !hasChanged,
      "no step counts twice": !hasChanged || !this.#changes.has(id),
      "no step counts after a later one": !hasChanged || own === undefined || step.seq > own.seq,
      "the UUID stays": before.uuid === null || state.uuid === before.uuid,
      "epochs rise": state.epoch >= before.epoch,
      "a node id has one session": new Set(state.sessions.map(({ nodeId }) => nodeId)).size === joins.length,
      "no session comes back": !joins.some((joinedAt) => this.#ended.has(joinedAt)),
      "the leader has a session": leader === null || sessionOf(state, leader.writer) !== undefined,
      "the leader has the newest epoch": leader === null || leader.epoch === state.epoch,
      "an epoch has one leader":
        leader === null || this.#leaders.getOrInsert(leader.epoch, leader.writer) === leader.writer,
      "only the leader writes in its epoch":
        !(step.type === "put" && step.epoch !== undefined && hasChanged) ||
        (leader?.writer === step.writer && leader.epoch === step.epoch),
    };
    for (const [invariant, isTrue] of Object.entries(holds))
      if (!isTrue) throw new Error(`"${invariant}" is broken by ${step.type} at offset ${this.log.length - 1}`);
    if (hasChanged) this.#changes.add(id);
    for (const { joinedAt } of before.sessions) if (!joins.includes(joinedAt)) this.#ended.add(joinedAt);
  }
}

function checkSeeds(first: number, count: number): () => Promise<void> {
  return async () => {
    const results = new Set<string>();
    for (let seed = first; seed < first + count; seed++) {
      const run = new RandomLog(seed);
      for (let round = 1; round <= 600; round++) {
        run.advance();
        if (round % 150 !== 0) continue;
        const whole = encodeState(run.state);
        for (const logStart of [0, run.snapshotAt])
          expect([seed, encodeState((await replayed(run.log, logStart))!) === whole]).toEqual([seed, true]);
        expect([seed, await replayed(run.log, run.snapshotAt + 1)]).toEqual([seed, null]);
      }
      for (const result of run.results) results.add(result);
    }
    expect(results.size).toBe(9);
  };
}

const TITLE = "K1, K4: random logs keep the invariants, and a start from a snapshot computes the same state";
test(TITLE, checkSeeds(1, 10));
test(`${TITLE} [long]`, checkSeeds(100, 300));

/** Never change a line of this file: releases that share a cell must agree on every step. */
const FIXTURE = readFileSync(join(import.meta.dir, "format-1.txt"), "utf8")
  .trimEnd()
  .split("\n")
  .map((line) => /^(\S+) +(.*)$/.exec(line)!)
  .map(([, result, text]) => ({ result: result!, value: Buffer.from(text!) }));

test("K6: each step of format 1 has the result that it always had, and its snapshot is the same state", async () => {
  const state = emptyState();
  const results: string[] = FIXTURE.map(
    ({ value }, offset) => applyRecord(state, { offset, value })?.outcome.result ?? "ignored",
  );
  expect(results).toEqual(FIXTURE.map(({ result }) => result));
  const log = FIXTURE.map(({ value }) => value);
  expect(await replayed(log, 1)).toEqual(state);
  expect(state).toMatchObject({ cell: "payments", epoch: 9, leader: { nodeId: "b" }, hash: "dd6c64eed34d69a8" });
});

test("K6: a step of a later format, or of an unknown shape, is an error that leaves the state as it is", () => {
  const state = emptyState();
  const apply = (text: string) => () => applyRecord(state, { offset: 0, value: Buffer.from(text) });
  expect(apply('{"vouch":2,"type":"read"}')).toThrow(NewerFormatError);
  expect(apply('{"vouch":1,"type":"constructor"}')).toThrow("is unknown to this version");
  expect(apply('{"vouch":1,"type":"create","uuid":"abc","epoch":1}')).toThrow("is unknown to this version");
  expect(state).toEqual(emptyState());
});
