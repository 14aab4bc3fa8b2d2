import { expect, test } from "bun:test";
import { JournalOutcome } from "../../../../../src/core/protocol/outcomes.ts";
import { openKafkaTaskLog } from "../../../../../src/backends/task-log/kafka/index.ts";
import { decodeJournal } from "../../../../../src/node/journal/format/journal-record.ts";
import { withCell } from "../../../../system/e2e/harness/cell.ts";
import { readTopicOf } from "../../../../support/read-topic.ts";

const WAITING = 200_000;
const AFTERWARDS = 500;

test("200,000 waiting tasks are cancelled, and the leader is killed in the middle: none runs, and later ones do", async () => {
  await withCell({ partitions: 3, defaultTiming: true }, async (cell) => {
    await cell.ask("pause", cell.topic, "--why", "a wrong import");
    await cell.produceMany("wrong", WAITING);
    const leader = await cell.leader();
    // The command may have chosen the leader. The cancel must go on without it.
    const command = cell.ask("cancel", cell.topic, "--waiting").catch(String);
    let dropped = 0;
    await cell.waitFor("the first rows", async () => {
      dropped = (await cell.cores()).values().reduce((sum, { counters }) => sum + counters.dropped, 0);
      return dropped > 0;
    });
    await leader.kill();
    expect(dropped).toBeLessThan(WAITING);
    console.log(`killed after ${dropped} rows; the command says: ${await command}`);

    const right = await cell.produceMany("right", AFTERWARDS);
    await cell.ask("resume", cell.topic);
    await cell.committed(300_000);
    const cancelled = new Set<string>();
    await using stack = new AsyncDisposableStack();
    const log = openKafkaTaskLog({
      brokers: [cell.servers.kafka.brokers],
      clientId: "test",
      onWarning: () => undefined,
    });
    stack.defer(() => log.close());
    for (const { value } of await readTopicOf(log, `${cell.name}.journal`))
      for (const { ends, ids } of decodeJournal(value!)?.rows ?? [])
        for (const [i, id] of ids.entries()) if (ends[i] === JournalOutcome.cancelled) cancelled.add(id);
    expect(cancelled.size).toBe(WAITING);
    expect(
      cell
        .effects()
        .flatMap(({ kind, taskId }) => (kind === "start" ? taskId : []))
        .toSorted(),
    ).toEqual(right.toSorted());
    expect([await cell.readSideTopicReasons("parked"), await cell.readSideTopicReasons("dead")]).toEqual([
      new Map(),
      new Map(),
    ]);
  });
}, 900_000);
