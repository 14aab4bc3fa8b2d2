/**
 * The life of a table entry. Three nodes, one or two records with one task id, a truthful check, and a leader without
 * faults.
 *
 * Covers: R6, R11, R12 and R23b, with entries that are free, dirty, given back and given again.
 *
 * Does not cover: elections (merge-model), late verdicts (revoke-model), time (lease-model), attempts (attempt-model).
 *
 * Differs from the code: a grant marks the other entries of its task id as dirty. The code marks none, and compares them
 * again before each grant (doubt-model).
 */
import { defineModel, type Limits, needed, type NodeTurn } from "./model.ts";
import { layout, many, one, type StateOf, values } from "./packed.ts";

type Bounds = Limits<State> & { readonly records: 1 | 2 };

const oneRecord: Bounds = { records: 1, crashes: 1, rebalances: 2, lapses: 1 };
const oneRecordAborted: Bounds = { ...oneRecord, aborts: 1 };
const twoRecords: Bounds = { ...oneRecord, records: 2 };
const twoRecordsAborted: Bounds = { ...twoRecords, aborts: 1 };

const RULES = {
  r6ReleaseKeepsEntry: needed("keeping the entry when a task is given back", oneRecord, "double in 14 steps"),
  r6AdoptionStaysAdoption: needed("a new check when an adoption is given again", oneRecord, "double in 13 steps"),
  r6GivingMarksOthers: needed("marking other entries with the same task id dirty", twoRecords, "double in 14 steps"),
  r6WaitForEqualId: needed("waiting for the holder of an equal task id", twoRecords, "double in 9 steps"),
  r23UnknownIsAnEnd: needed("an answer for a run that ended unknown", oneRecordAborted, "stuck in 4 steps"),
};

const Status = values("absent free granted adopted executed");

/** `toldGrant` and `toldAdoption`: the verdict is on its way to the node. */
const Phase = values("held toldGrant toldAdoption granted adopted checked executing effected unknown executed");

const nodes: readonly number[] = [0, 1, 2];
const isUnstarted = (phase: number): boolean => phase <= Phase.checked;
const isTold = (phase: number): boolean => phase === Phase.toldGrant || phase === Phase.toldAdoption;
const isRunning = (phase: number): boolean => phase === Phase.executing || phase === Phase.effected;

const entryLayout = layout({
  world: one("effects bit"),
  budget: one("crashes rebalances lapses aborts"),
  record: many(2, "owner committed holder status dirty"),
  node: many(nodes.length, "up"),
  copies: many(2 * nodes.length, "phase"),
});
type State = StateOf<typeof entryLayout>;
type Entry = ReturnType<State["record"]>;

interface Turn extends NodeTurn<State, keyof typeof RULES, Bounds> {
  readonly records: readonly number[];
}

const recordsOf = (bounds: Bounds): readonly number[] => [0, 1].slice(0, bounds.records);
const copyOf = (state: State, i: number, k: number): { phase: number } => state.copies(2 * i + k);

export const entryModel = defineModel({
  name: "entry",
  layout: entryLayout,
  rules: RULES,
  proofs: [
    [oneRecord, 939],
    [oneRecordAborted, 2_893],
    [twoRecords, 7_334],
    [twoRecordsAborted, 26_420],
  ],
  start(state, bounds) {
    for (const k of recordsOf(bounds)) state.record(k).owner = k;
    for (const i of nodes) state.node(i).up = 1;
  },
  moves(all) {
    const { from, bounds } = all;
    const records = recordsOf(bounds);
    for (const i of nodes) {
      if (!from.node(i).up) continue;
      const turn = { ...all, records, i };
      faultMoves(turn);
      for (const k of records) {
        workMoves(turn, k);
        const { phase } = copyOf(from, i, k);
        const { owner, committed } = from.record(k);
        const asks = phase === Phase.held || phase === Phase.unknown;
        if (owner === i && !committed && asks) settleMoves(turn, k);
      }
    }
    for (const k of records) rebalanceMoves(all, k);
  },
  violation: (state) => (state.world.effects > 1 ? "double" : undefined),
  isSettled: (state, bounds) =>
    recordsOf(bounds).every((k) => state.record(k).committed === 1 || !state.node(state.record(k).owner).up),
});

function faultMoves({ records, from, moves, i }: Turn): void {
  const copies = records.map((k) => copyOf(from, i, k));
  moves.fault("crashes", `n${i} crashes`, (to) => {
    to.node(i).up = 0;
    for (const k of records) copyOf(to, i, k).phase = Phase.held;
  });
  if (copies.some(({ phase }) => phase !== Phase.held && isUnstarted(phase))) {
    moves.fault("lapses", `the lease of n${i} lapses: what it had not started is only held`, (to) => {
      for (const k of records) if (isUnstarted(copies[k]!.phase)) copyOf(to, i, k).phase = Phase.held;
    });
  }
  for (const k of records) {
    if (!isRunning(copies[k]!.phase)) continue;
    moves.fault("aborts", `n${i}: the handler of r${k} is aborted, its end is unknown`, (to) => {
      copyOf(to, i, k).phase = Phase.unknown;
    });
  }
}

function rebalanceMoves({ from, moves }: Pick<Turn, "from" | "moves">, k: number): void {
  const { owner } = from.record(k);
  for (const j of nodes) {
    if (!from.node(j).up || owner === j) continue;
    moves.fault("rebalances", `the partition of r${k} moves n${owner} -> n${j}`, (to) => {
      to.record(k).owner = j;
      const copy = copyOf(to, owner, k);
      if (isUnstarted(copy.phase) && !isTold(copy.phase)) copy.phase = Phase.held;
    });
  }
}

function setEntry(entry: Entry, status: number, dirty = 0): void {
  entry.holder = 0;
  entry.status = status;
  entry.dirty = dirty;
}

function commit(to: State, k: number): void {
  to.record(k).committed = 1;
  setEntry(to.record(k), Status.absent);
}

function workMoves({ from, moves, i }: Turn, k: number): void {
  const entry = from.record(k);
  const { phase } = copyOf(from, i, k);
  const owns = entry.owner === i;
  const become = (label: string, next: number): void =>
    moves.step(`n${i} ${label} r${k}`, (to) => (copyOf(to, i, k).phase = next));
  if (isTold(phase) && !owns) become("discards the verdict for the partition it lost,", Phase.held);
  if (phase === Phase.toldGrant && owns) become("is GRANTED", Phase.granted);
  if (phase === Phase.toldAdoption && owns) become("has ADOPTED", Phase.adopted);
  if (phase === Phase.adopted && owns) {
    if (from.world.effects > 0) {
      moves.step(`n${i} checks r${k}: executed -> drops and commits`, (to) => {
        copyOf(to, i, k).phase = Phase.held;
        commit(to, k);
      });
    } else {
      become("checks, not executed:", Phase.checked);
    }
  }
  if ((phase === Phase.granted || phase === Phase.checked) && owns) become("STARTS", Phase.executing);
  if (phase === Phase.executing) {
    moves.step(`n${i}: the EFFECT of r${k}`, (to) => {
      to.world.effects++;
      copyOf(to, i, k).phase = Phase.effected;
    });
  }
  if (phase === Phase.effected) become("has executed", Phase.executed);
  if (phase !== Phase.executed || entry.committed) return;
  if (owns) {
    moves.step(`n${i} commits r${k}, W passes it`, (to) => {
      copyOf(to, i, k).phase = Phase.held;
      commit(to, k);
    });
  } else if (entry.status !== Status.executed) {
    moves.step(`n${i} gives r${k} to the ledger`, (to) => setEntry(to.record(k), Status.executed));
  }
}

/** R6: the leader answers node `i` about record `k`. */
function settleMoves(turn: Turn, k: number): void {
  const { rules, records, from, moves, i } = turn;
  const entry = from.record(k);
  const say = (what: string): string => `leader, r${k} for n${i}: ${what}`;
  if (entry.status === Status.executed) {
    moves.step(say("executed -> drop and commit"), (to) => commit(to, k));
    return;
  }
  if (entry.holder === i + 1) return ownEntryMoves(turn, k, say);
  if (entry.holder) {
    releaseMoves(turn, k, say, true);
    return;
  }
  for (const other of records) {
    if (other === k || !rules.r6WaitForEqualId) continue;
    if (from.record(other).status === Status.executed) {
      moves.step(say(`r${other} has its id and executed -> drop and commit`), (to) => commit(to, k));
      return;
    }
    const moved = from.record(other).owner !== from.record(other).holder - 1;
    if (from.record(other).holder) return releaseMoves(turn, other, say, moved);
  }
  if (entry.status === Status.free) give(turn, k, say, entry.dirty ? "adopted" : "granted");
  else if (from.world.bit && records.length > 1) give(turn, k, say, "adopted");
  else give(turn, k, say, "granted");
}

function ownEntryMoves(turn: Turn, k: number, say: (what: string) => string): void {
  const { rules, from, moves, i } = turn;
  if (copyOf(from, i, k).phase === Phase.unknown) {
    if (!rules.r23UnknownIsAnEnd) return;
    moves.step(say("its own run ended unknown: free, dirty"), (to) => setEntry(to.record(k), Status.free, 1));
  } else if (from.record(k).status === Status.adopted && rules.r6AdoptionStaysAdoption) {
    give(turn, k, say, "adopted");
  } else {
    give(turn, k, say, "granted");
  }
}

function releaseMoves(turn: Turn, o: number, say: (what: string) => string, mayRevoke: boolean): void {
  const { rules, from, moves } = turn;
  const entry = from.record(o);
  const j = entry.holder - 1;
  const become = (what: string, status: number, dirty: number): void =>
    moves.step(say(what), (to) => setEntry(to.record(o), status, dirty));
  if (!from.node(j).up) return become(`holder n${j} of r${o} is gone (quarantine): free, dirty`, Status.free, 1);
  const { phase } = copyOf(from, j, o);
  if (phase === Phase.executed) return become(`n${j} reports r${o} executed`, Status.executed, 0);
  if (phase === Phase.unknown) return become(`n${j}: the end of r${o} is unknown: free, dirty`, Status.free, 1);
  if (!isUnstarted(phase) || !mayRevoke) return;
  const { dirty } = entry;
  const after = rules.r6ReleaseKeepsEntry ? `free${dirty ? ", dirty" : ""}` : "deleted";
  moves.step(say(`n${j} refuses r${o}, the entry is ${after}`), (to) => {
    copyOf(to, j, o).phase = Phase.held;
    if (rules.r6ReleaseKeepsEntry) setEntry(to.record(o), Status.free, dirty);
    else setEntry(to.record(o), Status.absent);
  });
}

function give(turn: Turn, k: number, say: (what: string) => string, kind: "granted" | "adopted"): void {
  const { rules, records, moves, i } = turn;
  moves.step(say(kind), (to) => {
    const entry = to.record(k);
    entry.holder = i + 1;
    entry.status = Status[kind];
    if (kind === "adopted") entry.dirty = 1;
    to.world.bit = 1;
    copyOf(to, i, k).phase = kind === "adopted" ? Phase.toldAdoption : Phase.toldGrant;
    for (const o of records) {
      if (o !== k && rules.r6GivingMarksOthers && to.record(o).status !== Status.absent) to.record(o).dirty = 1;
    }
  });
}
