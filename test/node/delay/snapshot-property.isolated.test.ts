/** J13: whatever happens to the log and its owners, a snapshot gives a new owner the same index as a whole read. */
import { expect, spyOn, test } from "bun:test";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { buildTombstone } from "../../../src/tasks/records/later.ts";
import { SETTLED } from "../../../src/node/unresolved/entry-table.ts";
import { toHeaderList } from "../../../src/backends/task-log/task-log.ts";
import { Random } from "../../system/simulation/random.ts";
import { buildRequeuedRecord } from "../unresolved/support.ts";
import { hashOf, READS_ONLY, SteppedOwner, World } from "./stepped-owner.ts";

const STEPS = 400;
const IDS = 40;

class Run implements AsyncDisposable {
  readonly world = new World();
  readonly #random: Random;
  #owner: SteppedOwner;
  /** A former owner that has not noticed its loss. */
  #frozen: SteppedOwner | null = null;
  #sent = 0;
  /** The cleaner has not touched the offsets from here on, so a new leader can lack them. */
  #cleanedBelow = 0;
  #wasCut = false;
  /** What `performance.now` returns. */
  clockMs = 0;

  constructor(seed: number) {
    this.#random = new Random(seed);
    this.#owner = new SteppedOwner(this.world);
  }

  readonly events: Readonly<Record<string, readonly [weight: number, happen: () => unknown]>> = {
    "a task is delayed": [30, () => this.#delay()],
    "the owner works": [40, () => this.#owner.step(this.#random.between(1, 6))],
    "a round": [12, () => this.#runRound(this.#owner)],
    "the progress is stored": [12, () => this.#owner.saveProgress()],
    "time passes": [6, () => [(this.world.nowMs += 1_000), (this.clockMs += 20_000)]],
    "a task ends": [8, () => this.world.addRow(this.#anyId(), this.#anyOutcome())],
    "an entry is deleted": [4, () => this.#deleteEntry()],
    "a tombstone from before a cut": [1, () => this.#writeStrayTombstone()],
    compaction: [6, () => this.world.compact(this.#clean())],
    expiry: [1, () => this.#expire()],
    damage: [1, () => this.#damage()],
    "the log is cut": [1, () => this.#cut()],
    "a new dedup epoch": [0.2, () => this.#raiseEpoch()],
    "a new owner": [2, () => this.#replaceOwner()],
    "the frozen owner wakes up": [2, () => this.#wakeFrozen()],
  };

  async next(): Promise<void> {
    const events = Object.values(this.events);
    let left = this.#random.next() * events.reduce((sum, [weight]) => sum + weight, 0);
    await events.find(([weight]) => (left -= weight) < 0)![1]();
  }

  /** Returns whether the snapshot was used. */
  async compare(): Promise<boolean> {
    const { world } = this;
    await using loaded = new SteppedOwner(world, READS_ONLY);
    await using whole = new SteppedOwner(world, { ...READS_ONLY, stored: { ...world.stored, snapshot: undefined } });
    await Promise.all([loaded.catchUp(), whole.catchUp()]);
    expect(this.#describe(loaded)).toEqual(this.#describe(whole));
    return loaded.wholeReads === 0;
  }

  #describe({ index, mover }: SteppedOwner) {
    const waiting: number[][] = [];
    mover.waiting.forEach((...row) => waiting.push(row));
    const [offsets, flags, ...hashes] = index.table.save();
    return {
      waiting,
      keyBacklog: mover.waiting.keyBacklog,
      failed: mover.failed!.save().map((column) => Buffer.from(column).toHex()),
      retrying: mover.retrying!.save().map((column) => Buffer.from(column).toHex()),
      entries: [...new Float64Array(offsets!)],
      // If the log has lost an entry's replacement, only a snapshot has this flag. It keeps `vouch-checked` low.
      flags: [...new Uint8Array(flags!)].map((each) => (this.#wasCut ? each & ~SETTLED : each)),
      hashes: hashes.map((column) => [...new Uint32Array(column)]),
      found: index.locate(Array.from({ length: IDS }, (_, id) => hashOf(`task-${id}`))).offsets,
      counts: [index.count("later"), index.count("dead"), index.count("parked"), index.gone?.count],
      // The journal offset from which the first round compares.
      roundFrom: index.beginRound(Infinity)!.from,
    };
  }

  #anyId(): string {
    return `task-${this.#random.between(0, IDS - 1)}`;
  }

  #anyOutcome(): JournalOutcome {
    const { executed, dead, parked, postponedUnclear } = JournalOutcome;
    return this.#random.pick([executed, dead, parked, postponedUnclear]);
  }

  #delay(): void {
    const { world } = this;
    const random = this.#random;
    const dueAtMs = world.nowMs + random.pick([500, 3_000, 60_000]);
    const checkedTo = Math.max(0, world.journal.length - random.between(0, 3));
    const record = buildRequeuedRecord(this.#anyId(), this.#sent++, dueAtMs, checkedTo, world.dedupEpoch);
    const time = (ms: number) => new Date(ms).toISOString();
    const inBacklog = { "vouch-backlog": time(dueAtMs), "vouch-key": `key-${random.between(0, 2)}` };
    const inOutage = { "vouch-excuses": "0", "vouch-excused-since": time(world.nowMs - 60_000) };
    const more = Object.entries<string>(random.pick([{}, {}, inBacklog, inOutage]));
    world.write({ ...record, headers: [...toHeaderList(record.headers), ...more] });
  }

  #deleteEntry(): void {
    const newest = new Map(this.world.records.map((record) => [String(record.key), record]));
    const entries = [...newest.values()].filter(({ value }) => value !== null);
    if (entries.length === 0) return;
    const { key, offset } = this.#random.pick(entries);
    this.world.write(buildTombstone(key!, 0, offset));
  }

  #writeStrayTombstone(): void {
    this.world.write(buildTombstone(Buffer.from("lost"), 0, this.#random.between(0, this.world.logEnd)));
  }

  /** A round with a log that has lost its end would retry its reads, so the owner looks at the log first. */
  async #runRound(owner: SteppedOwner): Promise<void> {
    if (owner.index.isRead && owner.index.record.end <= this.world.logEnd) await owner.runRound();
  }

  /** Kafka cleans only what is older than a segment, which a working owner has long read. */
  #clean(): number {
    const readTo = this.#owner.index.isRead ? this.#owner.index.record.end - 1 : 0;
    const below = this.#random.between(0, 1) === 0 ? readTo : Math.min(readTo, this.world.pointer?.from ?? 0);
    this.#cleanedBelow = Math.max(this.#cleanedBelow, Math.min(below, this.world.logEnd));
    return this.#cleanedBelow;
  }

  #expire(): void {
    this.clockMs += 86_400_000;
    this.world.expireTombstones(this.#random.between(0, this.#clean()));
  }

  #damage(): void {
    const { world } = this;
    const random = this.#random;
    if (world.snapshotRecords.length === 0) return;
    const record = random.pick(world.snapshotRecords.slice(-15));
    const bytes = record.headers["vouch-snapshot-bytes"];
    if (bytes !== undefined && random.chance(0.7))
      bytes[random.between(0, bytes.length - 1)]! ^= 1 << random.between(0, 7);
    else world.records = world.records.filter((each) => each !== record);
  }

  #cut(): void {
    const { world } = this;
    world.cut(Math.max(this.#cleanedBelow, world.logEnd - this.#random.between(1, 12)));
    this.#wasCut = true;
  }

  async #raiseEpoch(): Promise<void> {
    await this[Symbol.asyncDispose]();
    this.world.raiseDedupEpoch();
    [this.#owner, this.#frozen] = [new SteppedOwner(this.world), null];
  }

  async #replaceOwner(): Promise<void> {
    await this.#frozen?.[Symbol.asyncDispose]();
    [this.#owner, this.#frozen] = [new SteppedOwner(this.world), this.#owner];
    await this.#owner.step(0);
  }

  async #wakeFrozen(): Promise<void> {
    await this.#frozen?.step(this.#random.between(0, 20));
    if (this.#frozen !== null) await this.#runRound(this.#frozen);
    this.#frozen?.saveProgress();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#owner[Symbol.asyncDispose]();
    await this.#frozen?.[Symbol.asyncDispose]();
  }
}

async function check(from: number, to: number): Promise<void> {
  const used: boolean[] = [];
  for (let seed = from; seed < to; seed++) {
    await using run = new Run(seed);
    using _ = spyOn(performance, "now").mockImplementation(() => run.clockMs);
    for (let step = 1; step <= STEPS; step++) {
      await run.next();
      if (step % 20 > 0) continue;
      const fail = (cause: unknown) => Promise.reject(new Error(`seed ${seed}, step ${step}: ${String(cause)}`));
      used.push(await run.compare().catch(fail));
    }
  }
  expect(used.filter(Boolean).length).toBeGreaterThan(used.length / 4);
  expect(used).toContain(false);
}

test("a loaded snapshot equals a whole read, through compaction, expiry, damage, cuts, epochs and frozen owners", () =>
  check(0, 10));

test("the same for 100 more seeds [long]", () => check(10, 110));
