/**
 * Each message that the manual quotes must be logged by a simulated cell in this file, or be expected by
 * another test file.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { rewritesCommit, stage, untilState } from "../../system/scenarios/stage.ts";
import { Cell } from "../../support/cell.ts";

const ROOT = join(import.meta.dir, "../../..");

const FROM_A_CELL = {
  takeover: "… stopped: takeover refused: the group has committed offset …, which is not Vouch's; …",
  otherCell:
    "… stopped: takeover refused: committed offset … is another cell's: either two cells share this consumer group, …; or ZooKeeper's data of the cell was lost, …",
  belowFrom: "… stopped: committed offset … lies below …, where this cell began to read; …",
  epochFell: "… stopped: the partition's leader epoch fell from … to …",
  unreadable: "… reads no further: the task log cannot be read from offset … on",
  commitRefused: "… stopped: the task log refuses commits: …",
  foreignCommit: "…: committed offset … was not written by this cell (watermark …)",
  skipped: "…: … offsets were skipped by a commit that is not this cell's; continues at …",
  offsetsLost: "…: the group's committed offset is gone; …",
  dropped: "dropped … of …: …",
} as const;

const FROM_OTHER_TESTS: Readonly<Record<string, readonly string[]>> = {
  "test/cli/bad-peers.processes.test.ts": [": can it reach this node's --peer-listen, or its --advertise-host?"],
  "test/cli/bad-secrets.processes.test.ts": [", which are enough for a cell: leaving the leadership to them"],
  "test/core/ends-without-run.test.ts": [" done already: "],
  "test/node/handlers/watchdog.isolated.test.ts": ["killing process "],
  "test/node/lifecycle/kill-timer.test.ts": ["the node has stopped, but "],
  "test/backends/task-log/kafka/start.servers.test.ts": [" allows too little commit metadata: "],
  "test/backends/coordinator/zookeeper/secured.long.test.ts": [
    "NO_AUTH: the password or the user of --zookeeper-auth-file or ZOOKEEPER_AUTH is wrong",
  ],
  "test/system/e2e/nodes/kafka-alone.servers.test.ts": ["holds no cell"],
  "test/system/e2e/kafka/secured.long.test.ts": ["not signed by an authority in --kafka-ca-file"],
  "test/system/e2e/handlers/misbehaving.servers.test.ts": ["a promise was rejected and nobody awaited it: "],
};

async function quotedMessages(): Promise<readonly string[]> {
  const pages = ["docs/operate/troubleshooting.md", "docs/reference/alarms.md"];
  const text = (await Promise.all(pages.map((page) => Bun.file(join(ROOT, page)).text()))).join("\n");
  return [...text.matchAll(/^- `([^`]+)`/gm)].map((match) => match[1]!);
}

test("every message that the manual quotes is shown by a test", async () => {
  const quoted = await quotedMessages();
  const fromACell: readonly string[] = Object.values(FROM_A_CELL);
  expect(fromACell.filter((message) => !quoted.includes(message))).toEqual([]);
  const others = quoted.filter((message) => !fromACell.includes(message));
  const words = Object.values(FROM_OTHER_TESTS).flat();
  expect(others.filter((message) => words.filter((each) => message.includes(each)).length !== 1)).toEqual([]);
  expect(words).toHaveLength(others.length);
});

test.each(Object.entries(FROM_OTHER_TESTS))("%s has the texts that are listed for it", async (file, words) => {
  const source = await Bun.file(join(ROOT, file)).text();
  expect(words.filter((each) => !source.includes(each))).toEqual([]);
});

const PROVOKERS: Readonly<Record<keyof typeof FROM_A_CELL, () => Cell>> = {
  takeover() {
    const cell = new Cell({ nodes: ["a", "b"] });
    cell.produceMany(0, 10);
    cell.committed[0] = 4;
    cell.advance(5_000);
    return cell;
  },
  otherCell() {
    const cell = new Cell({ nodes: ["a", "b"] });
    cell.produceMany(0, 10);
    cell.committed[0] = 4;
    cell.metadata[0] = `v1|1|1|${"0".repeat(32)}|1|0|9|0|`;
    cell.advance(5_000);
    return cell;
  },
  belowFrom() {
    const cell = new Cell({ nodes: ["a", "b"], topic: { startAt: "latest" } });
    cell.produceMany(0, 10);
    cell.advance(5_000);
    cell.produceMany(0, 1);
    cell.drain();
    rewritesCommit(cell, 3);
    cell.advance(3_000);
    return cell;
  },
  epochFell() {
    const cell = stage();
    cell.leaderEpoch = 7;
    cell.produceMany(0, 5);
    cell.drain();
    cell.leaderEpoch = 6;
    cell.produceMany(0, 5);
    cell.advance(3_000);
    return cell;
  },
  unreadable() {
    const cell = stage();
    for (let times = 0; times < 2; times++) {
      cell.tell("owner", { type: "partition-problem", partitionId: 0, problem: "unreadable" });
      cell.advance(1_000);
    }
    return cell;
  },
  commitRefused() {
    const cell = stage();
    cell.commitOutcome = (node) => (node === "owner" && cell.runs.length > 0 ? "fatal" : "committed");
    cell.produce(0);
    cell.advance(3_000);
    return cell;
  },
  foreignCommit: () => committedBy(8),
  skipped: () => committedBy(8),
  offsetsLost: () => committedBy(null),
  dropped() {
    const cell = stage({ hasCheck: false, onUnknown: "drop", handlerMs: 60_000 });
    cell.produce(0);
    untilState(cell, "owner", "executing");
    cell.crash("owner");
    cell.drain();
    return cell;
  },
};

/** Commits five tasks. Then another tool moves the group's offset to `position` while three more tasks wait. */
function committedBy(position: number | null): Cell {
  const cell = stage();
  cell.produceMany(0, 5);
  cell.drain();
  cell.advance(500);
  cell.handler = () => ({ ms: 0, outcome: "hang" });
  cell.produceMany(0, 3);
  rewritesCommit(cell, position);
  cell.handler = () => ({ ms: 1, outcome: "success" });
  cell.advance(30_000);
  return cell;
}

for (const [key, quoted] of Object.entries(FROM_A_CELL)) {
  test(`a cell says: ${quoted}`, () => {
    const nodes = [...PROVOKERS[key as keyof typeof FROM_A_CELL]().nodes.values()];
    const alarms = nodes.flatMap((node) => node.alarms.map((alarm) => alarm.replace(/^[a-z-]+: /, "")));
    const parts = quoted.split("…").map((part) => part.replace(/[.*+?^${}()|[\]\\]/g, "\\$&"));
    expect([...alarms, ...nodes.flatMap(({ logs }) => logs)].join("\n")).toMatch(new RegExp(parts.join(".*")));
  });
}
