/**
 * The manual's overview: three nodes after an hour of work and a deploy. The tasks really run, but for that hour the
 * journal's clock begins in the past, and moves on by five minutes after each bar's tasks.
 */
import { STEP_MS } from "../../../src/admin/api/throughput.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown } from "../../../src/definitions.ts";
import { runtimeOptions } from "../../../src/node/lifecycle/node.ts";
import { startRuntime } from "../../../src/node/lifecycle/running-node.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { openBrowser, Tab } from "./browser.ts";

const PER_MINUTE = { payments: 300, webhooks: 120, mails: 60 };
const PARTITIONS = 3;
const LIVE_SECONDS = 62;

export async function shootWorkingCell(path: string): Promise<void> {
  const realNow = Date.now;
  let behindMs = 13 * STEP_MS;
  using clock = new DisposableStack();
  Date.now = () => realNow() - behindMs;
  clock.defer(() => void (Date.now = realNow));

  let [sent, ended] = [0, 0];
  const [first, ...others] = Object.keys(PER_MINUTE).map((topic) => ({
    topic,
    retry: { attempts: 5, delaysMs: [50] },
    async execute({ id }: { readonly id: string }, { attempt }: { readonly attempt: number }): Promise<void> {
      const number = Number(id.split("-")[1]);
      const isOutage = behindMs > 5 * STEP_MS && behindMs <= 7 * STEP_MS;
      if (topic === "webhooks" && isOutage && attempt === 1 && number % 3 > 0) throw new NothingHappened("503");
      if (behindMs === 0) await Bun.sleep(1_500);
      ended++;
      if (topic === "webhooks" && isOutage && number % 97 === 0) throw new FailedForGood("410 Gone");
      if (topic === "payments" && isOutage && number % 997 === 0) throw new OutcomeUnknown("no answer in 30 s");
    },
  }));
  const tasks = tasksOf(first, ...others);
  await using cell = await EmbeddedCell.open();
  const work = async (minutes: number): Promise<void> => {
    for (const [topic, perMinute] of Object.entries(PER_MINUTE)) {
      const records = Array.from({ length: Math.round(perMinute * minutes) }, () => {
        const headers = [["task-id", `${topic.slice(0, -1)}-${++sent}`] as const];
        return { partition: sent % PARTITIONS, key: null, value: "{}", headers, timestampMs: realNow() };
      });
      await cell.produce(topic, records, PARTITIONS);
    }
  };
  const startNodes = (stack: AsyncDisposableStack) =>
    Promise.all(
      ["n1", "n2", "n3"].map(async (nodeId) => {
        const config = cell.config({ nodeId, cell: "shop", singleNode: false, httpListen: LOCAL });
        const options = runtimeOptions(config, tasks, { logger: cell.logger });
        return stack.use(await startRuntime({ ...options, self: { ...options.self, wallMs: realNow } }));
      }),
    );

  await work(0);
  {
    await using before = new AsyncDisposableStack();
    await startNodes(before);
    for (let bar = 0; bar <= 13; bar++) {
      behindMs = (13 - bar) * STEP_MS || 1;
      await work(bar < 13 ? 4.2 + 0.06 * bar + 0.6 * Math.sin(bar) : (Date.now() % STEP_MS) / 60_000);
      await waitUntil("a bar's tasks", () => ended === sent, 60_000);
      await Bun.sleep(300);
    }
  }
  behindMs = 0;
  await using after = new AsyncDisposableStack();
  const [node] = await startNodes(after);
  await using browser = await openBrowser();
  const context = await browser.newContext({ viewport: { width: 1_200, height: 400 } });
  await using tab = await Tab.open(context, `http://${node!.httpAddress}`);
  await tab.press("1 h");
  const isCalm = (): Promise<boolean> => tab.page.getByText("Nothing else is wrong").isVisible();
  for (let second = 0; second < LIVE_SECONDS || !(await isCalm()); second++)
    await Promise.all([work((1 + 0.3 * Math.sin(second / 6)) / 60), Bun.sleep(1_000)]);
  await tab.page.mouse.move(0, 0);
  await tab.page.screenshot({ path, fullPage: true });
}
