import type { ListedTask } from "../../../../src/admin/api/task-list.ts";
import { runHere } from "../../../cli/run-here.ts";
import { defineCase } from "../harness/case.ts";
import { firstHas, Service, type ServiceFault } from "../outside/service.ts";

const CLIENTS = ["fetch", "returned", "axios", "undici", "returns"];
const FAULTS: readonly ServiceFault[] = ["late", "breaks", "500", "503", "429", "refuses", ""];
const TOPICS = CLIENTS.flatMap((client) => [`${client}-check`, `${client}-none`]);
const RESCHEDULES_MAX = 20;
const BREAKER = /the topic is failing with unknown outcomes/;

/**
 * Each task of `returns-none` is parked. The 20th would open the circuit breaker, and the rest would take 10 s each.
 */
function countOf(topic: string, tasks: number): number {
  return topic.endsWith("returns-none") ? Math.min(19, tasks) : tasks;
}

/** The names of the tasks that are not due yet, or wait behind an open circuit breaker. */
async function listRightlyWaiting(nodeUrl: string): Promise<string[]> {
  const flags = ["--state", "delayed,waiting,in-doubt", "--limit", "10000", "--json", "--node", nodeUrl];
  const lines = (await runHere(["list", ...flags])).out.split("\n").filter(Boolean);
  return lines
    .map((line) => JSON.parse(line) as ListedTask & { readonly state: string })
    .filter(({ state, at, text }) => (state === "delayed" && Date.parse(at!) > Date.now()) || BREAKER.test(text))
    .map(({ topic, id }) => `${topic}/${id}`);
}

defineCase({
  name: "lost-answers",
  title: "a service that books and does not answer, and one that is down",
  full: { tasks: 210, downMs: 300_000 },
  small: { tasks: 21, downMs: 10_000 },
  async run(world, { tasks, downMs }) {
    await using service = await Service.start({
      lateMs: 800,
      failingLookUps: 10,
      trouble: (thing, reference, before) =>
        // Only the handler `returns` calls /first. After the response 429 it waits until it is aborted.
        thing === "first" && before === 0 ? "429" : firstHas(FAULTS)(thing, reference, before),
    });
    const cell = await world.cell({
      topics: TOPICS,
      partitions: 2,
      modules: ["test/system/e2e/handlers/lost-answers-module.ts"],
      environment: { SERVICE_URL: service.url },
    });
    for (const topic of cell.topics) await cell.load(countOf(topic, tasks), undefined, topic);
    await cell.start(2);
    await cell.committed();
    for (const topic of cell.topics) await cell.load(countOf(topic, tasks), undefined, topic);
    await service.down();
    await Bun.sleep(downMs);
    await service.up();
    await cell.committed(180_000);
    // Some tasks wait in `.later`, so the commits do not show when all have ended.
    const unfinished = async (): Promise<string[]> => {
      const deadOrParked = new Set([
        ...(await cell.readSideTopicReasons("dead")).keys(),
        ...(await cell.readSideTopicReasons("parked")).keys(),
      ]);
      return cell.allProduced().filter((name) => service.times("payments", name) === 0 && !deadOrParked.has(name));
    };
    const haveEnded = async (): Promise<boolean> => (await unfinished()).length === 0;
    const waiting = (await cell.statuses()).flatMap(({ waitingTasks }) => Object.values(waitingTasks));
    world.note(
      "tasks that wait in .later",
      waiting.reduce((sum, count) => sum + count, 0),
    );
    await cell.secondsUntil(haveEnded, 180_000);
    const late = await unfinished();
    world.expectEqual(
      "with a check: unfinished after 3 minutes",
      late.filter((name) => name.includes("-check/")).length,
      0,
    );
    world.note("unfinished after 3 minutes", late.length);
    // A reschedule would also cure a lost timer. A task that is just being moved or run gets time to show its reason.
    let unexplained = new Set(late);
    await cell.secondsUntil(async () => {
      const rightlyWaiting = new Set(await listRightlyWaiting(cell.alive()[0]!.url));
      unexplained = unexplained.intersection(new Set(await unfinished())).difference(rightlyWaiting);
      return unexplained.size === 0;
    }, 30_000);
    world.expectEqual("unfinished, although due and behind no circuit breaker", unexplained.size, 0);
    // If 20 tasks in a row are parked, the circuit breaker starts one in 10 s, until a success.
    for (let round = 0, left = late; round < RESCHEDULES_MAX && left.length > 0; round++, left = await unfinished()) {
      for (const [topic, names] of Map.groupBy(left, (name) => name.split("/")[0]!)) {
        const ids = names.map((name) => name.split("/")[1]!);
        await runHere(["reschedule", topic, ...ids, "--now", "--node", cell.alive()[0]!.url]);
      }
      await cell.secondsUntil(haveEnded, 30_000);
    }
    const down = `the bank is down for ${downMs / 1_000} s`;
    world.did(`up to ${tasks} payments by each of ${TOPICS.length} kinds of handlers; then as many while ${down}`);

    const dead = await cell.readSideTopicReasons("dead");
    const parked = await cell.readSideTopicReasons("parked");
    for (const kind of ["check", "none"]) {
      const names = cell.allProduced().filter((name) => name.split("/")[0]!.endsWith(kind));
      const times = (wanted: (times: number) => boolean): string[] =>
        names.filter((name) => wanted(service.times("payments", name)));
      const checked = kind === "check";
      const title = checked ? "with a check" : "without a check";
      world.expectEqual(`${title}: booked twice`, times((each) => each > 1).length, 0);
      if (checked) world.expectEqual(`${title}: booked once`, times((each) => each === 1).length, names.length);
      const lost = times((each) => each === 0).filter((name) => !parked.has(name) && !dead.has(name));
      world.expectEqual(`${title}: lost`, lost.length, 0);
      const set = names.filter((name) => parked.has(name)).length;
      if (checked) world.expectEqual(`${title}: parked`, set, 0);
      else world.note(`${title}: parked`, set);
    }
  },
});
