import { Database } from "bun:sqlite";
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { NodeStatus } from "../../../../src/admin/api/node-status.ts";
import type { ListedTask } from "../../../../src/admin/api/task-list.ts";
import { runHere } from "../../../cli/run-here.ts";
import { defineCase } from "../harness/case.ts";
import { firstHas, Service, type ServiceFault } from "../outside/service.ts";

/** What goes wrong with the first request of a task. "" means nothing. */
const FAULTS: readonly ServiceFault[] = ["late", "", "breaks", "500", "", "503", "429", "refuses", "", ""];
/** The topics. Each has a task module in `newcomers/`. */
const NAMES = "accounts bookings exports mails orders payments points refunds reminders webhooks".split(" ");
/** No service can tell whether an e-mail was sent. So these topics have no check, and doubts in them are parked. */
const UNCHECKED = new Set(["mails", "webhooks"]);

/** By default, a task waits five minutes after its fourth attempt. Retries that are due sooner must come by themselves. */
async function shortenLongWaits(node: string): Promise<void> {
  await Bun.sleep(2_000);
  const { out } = await runHere(["list", "--state", "delayed", "--limit", "10000", "--json", "--node", node]);
  const far = (Bun.JSONL.parse(out) as ListedTask[]).filter(({ at }) => Date.parse(at!) > Date.now() + 120_000);
  for (const { topic, id } of far) await runHere(["reschedule", topic, id, "--now", "--node", node]);
}

/** The authors of the ten modules knew only the guide for beginners. We added only the required `onError`. */
defineCase({
  name: "newcomers",
  title: "ten modules written from the first page of the docs",
  full: { tasks: 600, kills: 12 }, // tasks per topic
  small: { tasks: 30, kills: 2 },
  async run(world, { tasks, kills }) {
    await using service = await Service.start({ lateMs: 2_500, failingLookUps: 12, trouble: firstHas(FAULTS) });
    const files = join(world.folder, "files");
    const database = join(world.folder, "shop.sqlite");
    mkdirSync(files);
    const cell = await world.cell({
      embedded: true,
      plainTopicNames: true,
      topics: NAMES,
      partitions: 2,
      modules: NAMES.map((name) => `test/system/e2e/handlers/newcomers/${name}.ts`),
      environment: { SERVICE_URL: service.url, FILES: files, DATABASE_URL: `sqlite://${database}` },
      options: { handlerTimeoutMs: 2_000, concurrency: 20 },
    });
    const payload = (index: number): Record<string, unknown> => ({
      account: "anna",
      article: "book",
      cents: 1,
      customer: "anna",
      event: "created",
      month: "May",
      plan: "free",
      points: 1,
      rows: [["a", String(index)]],
      text: "hello",
      to: "anna@example.org",
      url: `/hooks/task-${index}`,
    });
    await cell.start(3);
    await cell.joined();
    for (let kill = 0; kill < kills; kill++) {
      for (const topic of cell.topics) await cell.load(tasks / kills, payload, topic);
      await Bun.sleep(1_000);
      await cell.restart(cell.nodes[kill % cell.nodes.length]!);
    }
    await cell.committed(300_000);
    // A task whose second attempt fails too waits in `.later`, so the commits do not show when all have ended.
    const waitsInLater = ({ waitingTasks }: NodeStatus): boolean =>
      Object.values(waitingTasks).some((count) => count > 0);
    const haveRetriesEnded = async (): Promise<boolean> => {
      await shortenLongWaits(cell.alive()[0]!.url);
      return !(await cell.statuses()).some(waitsInLater);
    };
    await cell.waitFor("the retries", haveRetriesEnded, 300_000);
    await cell.committed();
    world.did(
      `${tasks} tasks in each of 10 topics, a service that fails in many ways, ${kills} times kill -9 of a node`,
    );

    const dead = await cell.readSideTopicReasons("dead");
    const parked = await cell.readSideTopicReasons("parked");
    const balances = new Database(database, { readonly: true }).query<{ cents: number }, []>("select * from balances");
    const exported = readdirSync(join(files, "exports"));
    const timesOf = (topic: string, name: string): number => {
      const reference = `${topic}/${name}`;
      if (topic === "exports") return exported.filter((file) => file.endsWith(`-${name}.csv`)).length;
      if (topic === "orders")
        return Math.max(service.times("payments", reference), service.times("shipments", reference));
      if (topic === "accounts") return service.times("accounts", name);
      if (topic === "reminders") return service.times("sms", reference);
      return service.times(topic === "webhooks" ? "hooks" : topic, reference);
    };
    world.expectEqual("cents in the balance", balances.get()!.cents, tasks);
    for (const topic of NAMES) {
      if (topic === "bookings") continue;
      const names = Array.from({ length: tasks }, (_, index) => `task-${index}`);
      const deadOrParked = names.filter((name) => parked.has(`${topic}/${name}`) || dead.has(`${topic}/${name}`));
      const missing = names.filter((name) => timesOf(topic, name) === 0 && !deadOrParked.includes(name));
      const twice = names.filter((name) => timesOf(topic, name) > 1);
      world.expectEqual(`${topic}: lost, twice`, `${missing.length}, ${twice.length}`, "0, 0");
      if (UNCHECKED.has(topic)) world.note(`${topic}: set aside`, deadOrParked.length);
      else world.expectEqual(`${topic}: set aside`, deadOrParked.length, 0);
    }
  },
});
