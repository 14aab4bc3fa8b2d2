/** Real nodes must take what `ageCell` writes for their own past. */
import { expect, test } from "bun:test";
import { openCoordinator } from "../../../src/node/lifecycle/backends.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { EmbeddedCell, tasksOf } from "../embedded-cell.ts";
import { until } from "../until.ts";
import { ageCell } from "./aged-cell.ts";
import { executedTask, letter, type Past } from "./past.ts";

const TOPICS = ["orders", "mails"];

test.each(["readable", "hashed"] as const)(
  "a node with %s ids knows the tasks, the reminders and the dead letters of an aged cell",
  async (journalIds) => {
    await using cell = await EmbeddedCell.open();
    const ran: unknown[] = [];
    const tasks = tasksOf(
      ...TOPICS.map((topic) => ({ topic, execute: ({ payload }: { payload: unknown }) => void ran.push(payload) })),
    );
    for (const topic of TOPICS) await cell.produce(topic, []);
    const first = await cell.start(tasks, { journalIds });
    await until(() => Object.keys(first.status()!.openLetters ?? {}).length === TOPICS.length);
    await first.stop();

    const past: Past = {
      topics: TOPICS,
      executed: 1_001,
      reminders: 31,
      openLetters: 3,
      closedLetters: 20,
      untilMs: Date.now(),
    };
    const log = openEmbeddedTaskLog({ directory: cell.path });
    const coordinator = openCoordinator(cell.config(), (warning) => expect.unreachable(warning));
    await ageCell({ log, coordinator, journalTopic: "vouch.journal", remember: cell.config().remember }, past);
    await Promise.all([log.close(), coordinator.close()]);

    const node = await cell.start(tasks, { journalIds });
    const ids = [executedTask(past, 0).id, executedTask(past, 1_000).id, "new"];
    await cell.produce(
      "orders",
      ids.map((id) => ({ value: JSON.stringify(id), headers: { "task-id": id } })),
    );
    await until(() => ran.length > 0 && node.status()!.core.counters.dropped === 2);
    await until(() => Object.keys(node.status()!.openLetters ?? {}).length === TOPICS.length);
    expect(ran).toEqual(["new"]);
    expect(node.status()).toMatchObject({
      openLetters: { orders: { dead: 3 }, mails: { dead: 0 } },
      delayedTasks: { orders: 16, mails: 15 },
      raised: [],
    });
    expect([letter(past, 0).isOpen, letter(past, 1).isOpen]).toEqual([true, false]);
  },
);
