/** `<topic>.later` loses waiting tasks while the cell runs: first its oldest records, then the whole topic. */
import { expect, test } from "bun:test";
import { deleteRecordsBelow, deleteTopic } from "../../../support/foreign-client.ts";
import { type LiveCell, withCell } from "../harness/cell.ts";

async function untilAlarm(cell: LiveCell, text: string): Promise<void> {
  await cell.waitFor(
    `the alarm "${text}"`,
    async () =>
      (await cell.statuses()).some(({ raised }) =>
        raised?.some(({ alarm, message }) => alarm === "copies-gone" && message.includes(text)),
      ),
    60_000,
  );
}

test("waiting tasks that are gone raise an alarm that counts them, and `task` does not say that they wait", async () => {
  await withCell({ nodes: 0, partitions: 1 }, async (cell) => {
    const later = { servers: cell.servers, topic: `${cell.topic}.later` };
    await cell.createTopic(later.topic, 4); // by hand, so it is not compacted
    await cell.addNodes(2);
    const said = async (id: string): Promise<string> => (await cell.ask("task", id)).replaceAll(/\s+/g, " ");
    const headers = { "run-at": String(Date.now() + 86_400_000) };
    for (const id of ["a", "b", "c", "d", "e"]) {
      await cell.produce([{ partition: 0, id, headers }]);
      await cell.settled();
    }
    await cell.waitFor("five tasks wait", async () =>
      (await cell.statuses()).some(({ waitingTasks }) => waitingTasks[later.topic] === 5),
    );

    await deleteRecordsBelow(later, 0, 2);
    await untilAlarm(cell, "may have lost about 2 waiting tasks");
    expect(await said("b")).toContain(`gone: it was moved to ${later.topic}`);
    expect(await said("c")).toContain("to wait until it is due");

    await Bun.sleep(5_000); // the owner stores its count every two seconds
    await deleteTopic(later);
    await untilAlarm(cell, "was deleted, with about 3 waiting tasks");
    expect(await said("c")).toContain("gone: ");

    await cell.killAll();
    await cell.restartAll();
    await cell.ready();
    await untilAlarm(cell, "may have lost about 5 waiting tasks");
    expect(await said("c")).toContain("gone: ");
  });
});
