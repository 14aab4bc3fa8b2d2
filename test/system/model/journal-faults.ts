import { followRow, isComplete } from "./journal-index.ts";
import {
  append,
  CLOSING,
  Committed,
  copyOf,
  isUp,
  type JournalState,
  kindOf,
  Letter,
  Life,
  nodes,
  partitionOf,
  partitions,
  Phase,
  Status,
  type Turn,
  Word,
} from "./journal-state.ts";
import { has } from "./packed.ts";

/** How records return from a side topic: an operator redrives them, or they become due. */
export function operatorMoves(turn: Turn): void {
  const { bounds, from, moves, records } = turn;
  const parked = kindOf(bounds, 1) === "delayed" ? 1 : 0;
  if (from.truth(parked).letter !== Letter.none) decisionMoves(turn, parked);
  for (const k of records) {
    const kind = kindOf(bounds, k);
    const of = kind === "delayed" ? k - 1 : parked;
    if (from.record(k).delivered || from.truth(of).letter === Letter.none) continue;
    if (kind === "decision" && !from.world.decided) continue;
    moves.step(kind === "delayed" ? `r${of} is due as r${k}` : `the letter of r${of} is sent back as r${k}`, (to) => {
      to.record(k).delivered = 1;
      to.truth(of).letter = Letter.sentBack;
    });
  }
}

function decisionMoves({ rules, bounds, from, moves, records }: Turn, parked: number): void {
  if (!bounds.others.includes("decision") || from.world.decided || from.world.effects > 0) return;
  if (bounds.calm && records.some((k) => from.record(k).delivered && !from.record(k).passed)) return;
  const named = rules.j8NamesTheParkedRecord ? parked : 0;
  moves.step("a person decides that r0 runs after all", (to) => {
    to.world.decided = 1;
    if (!rules.j8RecordsNotPositions) to.world.decidedAt = from.journal.end;
    for (const o of records) {
      const { known, word } = from.record(o);
      if (o > named && o <= parked) continue;
      to.record(o).overruled = Math.max(known, word, o <= named ? Word.unknown : Word.none);
    }
  });
}

export function faultMoves(turn: Turn): void {
  const { rules, bounds, from, moves, records } = turn;
  if (bounds.calm && from.world.decided) return;
  const { end } = from.journal;
  for (const i of nodes) if (isUp(from, i) && isUp(from, 1 - i)) nodeFaults(turn, i);
  moves.fault("elections", "another node leads, its index is empty", (to) => forgetIndex(to, records));
  moves.fault("restarts", "all nodes die and start again", (to) => startAgain(to, records));
  moves.fault("restarts", "all nodes die and start again, the last commits name every open task", (to) => {
    for (const k of records) to.record(k).named = to.record(k).delivered && !to.record(k).committed ? 1 : 0;
    startAgain(to, records);
  });
  for (let left = 0; left < end; left++) {
    moves.fault("losses", `the journal keeps ${left} of ${end} rows`, (to) => {
      cut(to, left);
      // Each read begins with the last row that the leader has read. If that row is gone, the leader reads the journal
      // from its beginning.
      if (!rules.j10LossIsNoticed || to.journal.read <= left) return;
      to.journal.read = 0;
      for (const p of partitions) Object.assign(to.partition(p), { readEnd: 0, lacks: 0 });
      while (to.journal.read < left) followRow(turn, to);
    });
  }
  if (!canClose(turn)) return;
  moves.fault("stops", "all nodes stop cleanly and start again", (to) => {
    close(turn, to);
    startAgain(to, records);
  });
  moveFaults(turn);
}

function nodeFaults({ from, moves, records }: Turn, i: number): void {
  const leave = (to: JournalState, life: number, lastPhaseLost: number): void => {
    to.node(i).life = life;
    for (const k of records) if (copyOf(to, i, k).phase <= lastPhaseLost) copyOf(to, i, k).clear();
    for (const p of partitions) if (from.partition(p).owner === i) give(to, p, 1 - i);
  };
  moves.fault("crashes", `n${i} crashes`, (to) => leave(to, Life.down, Phase.journaled));
  moves.fault("freezes", `n${i} is frozen for longer than its quarantine`, (to) => {
    leave(to, Life.frozen, Phase.executing);
  });
  for (const p of partitions) {
    const open = records.filter((k) => partitionOf(k) === p && from.record(k).delivered && !from.record(k).committed);
    if (from.partition(p).owner !== i || open.length === 0) continue;
    moves.fault("rebalances", `partition ${p} moves from n${i} to n${1 - i}`, (to) => {
      give(to, p, 1 - i);
      for (const k of open) {
        const copy = copyOf(to, i, k);
        if (copy.phase <= Phase.granted || from.record(k).status === Status.final) copy.clear();
        // If node `i` gets the partition back, it writes the row again.
        if (copy.phase === Phase.journaled) copy.phase = Phase.ended;
      }
    });
  }
}

/** The new owner learns from the last commit where the partition's newest row ends. */
function give(to: JournalState, p: number, owner: number): void {
  Object.assign(to.partition(p), { owner, rowsEnd: to.partition(p).committedEnd });
}

function forgetIndex(to: JournalState, records: readonly number[]): void {
  Object.assign(to.journal, { read: 0, mustRead: to.journal.end, complete: 0 });
  for (const p of partitions) Object.assign(to.partition(p), { readEnd: 0, lacks: 0 });
  for (const k of records) Object.assign(to.record(k), { known: Word.none, rowAt: 0 });
}

/**
 * All nodes have lost the table and the index. The last commits say which tasks are committed and which may have run.
 */
function startAgain(to: JournalState, records: readonly number[]): void {
  for (const i of nodes) {
    to.node(i).life = Life.up;
    for (const k of records) copyOf(to, i, k).clear();
  }
  for (const p of partitions) give(to, p, p);
  for (const k of records) {
    const { committed, named } = to.record(k);
    const status = named ? Status.suspect : Status.absent;
    const passed = committed === Committed.yes ? 1 : 0;
    Object.assign(to.record(k), { status, dirty: named, holder: 0, word: Word.none, passed });
  }
  forgetIndex(to, records);
}

function cut(to: JournalState, left: number): void {
  for (let n = left; n < to.journal.end; n++) to.row(n).clear();
  to.journal.end = left;
}

/** J11: all nodes can stop cleanly if no task is in progress and a new leader would find the journal complete. */
function canClose(turn: Turn): boolean {
  const { rules, from, records } = turn;
  const { read, end, complete } = from.journal;
  if (!complete || read < end) return false;
  if (records.some((k) => nodes.some((i) => copyOf(from, i, k).phase > Phase.granted))) return false;
  const isPassed = (k: number): boolean => from.record(k).committed !== Committed.yes || from.record(k).passed === 1;
  return !rules.j11LostRowsBeforeTheClosingRow || (records.every(isPassed) && isComplete(turn));
}

function close({ rules, from, records }: Turn, to: JournalState): void {
  for (const k of records) {
    const { committed, named, word } = from.record(k);
    if (committed || !rules.j11DoubtsBeforeTheClosingRow) continue;
    if (word || named) append(to, k, word || Word.unknown, to.partition(partitionOf(k)).rowsEnd);
  }
  to.world.stops++;
  append(to, CLOSING, to.world.stops, 0);
}

/** In the new Kafka cluster, the journal can lack its newest rows, and committed records can be delivered again. */
function moveFaults(turn: Turn): void {
  const { from, moves, records } = turn;
  const done = records.filter((k) => from.record(k).committed === Committed.yes);
  const endMax = from.journal.end + records.length + 1;
  for (let set = 0; set < 1 << done.length; set++) {
    const again = done.filter((_, n) => has(set, n));
    for (let left = 0; left <= endMax; left++) {
      const what = `${left} rows are copied, delivered again: ${again.join(", ") || "nothing"}`;
      moves.fault("moves", `all nodes stop cleanly, the cell moves to another Kafka cluster: ${what}`, (to) => {
        close(turn, to);
        to.world.closing = to.world.stops;
        if (left < to.journal.end) cut(to, left);
        for (const p of partitions) to.partition(p).committedEnd = 0;
        for (const k of records) to.record(k).named = 0;
        for (const k of done) to.record(k).committed = again.includes(k) ? Committed.no : Committed.before;
        startAgain(to, records);
      });
    }
  }
}
