/** J6: a task without an id has a dead letter that no commit records, and its original record runs on another node. */
import { expect, test } from "bun:test";
import { type Cell, hashOf } from "../../support/cell.ts";
import { crashProven, entryAt, ownerCommits, stage, untilState, watermarkAt } from "./stage.ts";

const LETTER_ID = "tasks@1:0:0";

/**
 * As in the runtime, the dead letter has the hash of its original record, and a row gets the id that is made from its
 * position.
 */
function makesIds(cell: Cell): void {
  for (const { core } of cell.nodes.values()) {
    const step = core.step.bind(core);
    core.step = (event, now) => {
      if (event.type === "delivered")
        event.batch.ids?.forEach((id, i) => id === LETTER_ID && event.batch.hashes.set(hashOf(`k:${id}`), 2 * i));
      return step(event, now);
    };
  }
  const take = cell.journal.take.bind(cell.journal);
  cell.journal.take = (effect, atMs, writer) => {
    if (effect.type !== "write-rows") return take(effect, atMs, writer);
    const rows = effect.rows.map((each) => ({ ...each, ids: each.ids.map((id) => id ?? LETTER_ID) }));
    return take({ ...effect, rows }, atMs, writer);
  };
}

/** Returns when the new owner's first commit is acknowledged. It fetches nothing until `fetches` is called. */
function movesUnfetched(cell: Cell, to: string): { fetches(): void } {
  const { ownerships, core } = cell.node(to);
  cell.move(0, to);
  cell.until(`${to} owns the partition`, () => ownerships.has(0));
  ownerships.get(0)!.paused = true;
  cell.until(`${to} has committed`, () => core.member.state.partitions.get(0)!.assignment.anchored);
  expect(core.member.state.partitions.get(0)!.fetchPosition).toBe(0);
  return { fetches: () => void (ownerships.get(0)!.paused = false) };
}

/** Returns how often the task has had its effect. `thenAlso` happens after the death of the node that executed it. */
function effectsAfterLostRow(thenAlso: (cell: Cell) => void = () => {}): number {
  const cell = stage({ spares: ["third", "spare"], topic: { attemptsMax: 1 } });
  makesIds(cell);
  cell.handler = ({ node }) => ({ ms: 5, outcome: node === "owner" ? "failure" : "success" });
  ownerCommits(cell, "lost");
  cell.produce(0);
  untilState(cell, "owner", "writing");
  crashProven(cell, "owner"); // Kafka has the dead letter, and the last commit only reserves the task

  cell.journalDown = true;
  const other = movesUnfetched(cell, "other");
  const lostUntil = cell.now + 5_000;
  cell.commitOutcome = (node) => (node === "other" && cell.now < lostUntil ? "lost" : "committed");
  other.fetches();
  cell.until("the first record is executed", () => entryAt(cell, "third").startsWith("executed"));
  crashProven(cell, "other");
  cell.journalDown = false;
  thenAlso(cell);

  movesUnfetched(cell, "third");
  cell.move(0, "spare"); // it trusts what the commit of "third" marks as final
  cell.until("the watermark has passed it", () => watermarkAt(cell, "leader") === 1);
  cell.produce(0, LETTER_ID);
  cell.drain();
  return cell.effects(LETTER_ID);
}

test("J6: a dead letter does not run after its original record, whose node died before it wrote the row", () => {
  expect(effectsAfterLostRow()).toBe(1);
});

test("J6: a dead letter does not run after its original record if the group's commit is gone too", () => {
  const losesCommit = (cell: Cell): void => {
    cell.committed[0] = null;
    cell.metadata[0] = "";
  };
  expect(effectsAfterLostRow(losesCommit)).toBe(1);
});
