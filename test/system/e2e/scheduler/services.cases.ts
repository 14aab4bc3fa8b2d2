/** The handlers' service is overloaded, down or silent. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { recipe } from "../../../project/docs/recipes.ts";
import { LASTING_RETRY } from "../../../support/retry.ts";
import { defineCase } from "../harness/case.ts";
import type { World } from "../harness/world.ts";
import { Endpoint } from "../outside/endpoint.ts";
import {
  expectAllRunOnce,
  expectNoStall,
  expectReason,
  inTurn,
  secondsToRun,
  WAITS_FOR_RETRY,
  settled,
  startCell,
} from "./observe.ts";

const THROWS_RESPONSE = 'throw new NothingHappened("too many mails", { cause: response })';
const THROWS_NOTHING_HAPPENED =
  'throw new NothingHappened("too many", { retryAfterMs: 1_000 * Number(response.headers.get("retry-after")) })';

/** The e-mail module of the docs, with another topic, another `throw`, and a delay that is below each `Retry-After`. */
function mailModule(throws: string): string {
  const source = recipe("mail.ts");
  if (!source.includes(THROWS_RESPONSE)) throw new Error(`expected ${THROWS_RESPONSE} in the recipe for an e-mail`);
  return source
    .replace('"mails"', "process.env.MAIL_TOPIC!, retry: { attempts: 30, delaysMs: [200] }")
    .replace(THROWS_RESPONSE, throws);
}

/** Takes a number of mails in each period. Answers the others with 429 and the seconds until the next period. */
class Provider {
  readonly sent: string[] = [];
  /** Requests for a mail that came before the time that its last response had named. */
  impatient = 0;
  readonly #notBefore = new Map<string, number>();
  #periodEnd = 0;
  #left = 0;

  answer(mail: string, { perPeriod, periodMs }: MailSize): Response {
    const now = performance.now();
    if (now < (this.#notBefore.get(mail) ?? 0)) this.impatient++;
    if (now >= this.#periodEnd) [this.#periodEnd, this.#left] = [now + periodMs, perPeriod];
    if (this.#left-- > 0) return new Response(`mail ${this.sent.push(mail)}`);
    const seconds = Math.ceil((this.#periodEnd - now) / 1_000);
    this.#notBefore.set(mail, now + seconds * 1_000 - CLOCKS_DIFFER_MS);
    return new Response("too many", { status: 429, headers: { "retry-after": String(seconds) } });
  }
}

/** Timers and the times in records are whole milliseconds. */
const CLOCKS_DIFFER_MS = 10;
const MAIL_SIZE = { mails: 60, perPeriod: 10, periodMs: 5_000 };
type MailSize = typeof MAIL_SIZE;

async function sendMails(world: World, size: MailSize, moduleSource: string): Promise<void> {
  const { mails, perPeriod, periodMs } = size;
  const provider = new Provider();
  await using endpoint = await Endpoint.reserve();
  endpoint.serve(async (request) => provider.answer(((await request.json()) as { name: string }).name, size));
  const module = join(world.folder, "mails.ts");
  writeFileSync(module, moduleSource);
  const cell = await world.cell({ modules: [module] });
  const environment = { MAILER_URL: endpoint.url, MAIL_TOPIC: cell.topic };
  await inTurn(() => cell.start(3, { environment }).then(() => settled(cell)));
  await cell.load(mails, () => ({ to: "anna@example.org" }));
  const paceMs = (mails / perPeriod) * periodMs;
  const seconds = cell.secondsUntil(() => provider.sent.length >= mails, 3 * paceMs);
  await cell.waitFor("the first mails", () => provider.sent.length >= perPeriod, paceMs);
  const names = Array.from({ length: mails }, (_, index) => `task-${index}`);
  const waiting = (): string => names.findLast((name) => !provider.sent.includes(name)) ?? names[0]!;
  await expectReason(world, cell, { task: waiting, reason: WAITS_FOR_RETRY });
  world.did(`3 nodes, ${mails} mails; the provider takes ${perPeriod} per ${periodMs} ms, and else answers 429`);
  world.speed.expectAtMost("seconds until all have left", await seconds, (paceMs + 2 * periodMs) / 1_000);
  world.expectEqual(
    "mails, different ones",
    `${provider.sent.length}, ${new Set(provider.sent).size}`,
    `${mails}, ${mails}`,
  );
  world.expectEqual("requests before their Retry-After", provider.impatient, 0);
  world.expectEqual("letters", (await cell.count()).reasons, "");
  expectNoStall(world, cell);
}

function defineMailCase(name: string, title: string, throws: string): void {
  const moduleSource = mailModule(throws);
  defineCase({
    name,
    title,
    full: MAIL_SIZE,
    moduleSource,
    run: (world, size) => sendMails(world, size, moduleSource),
  });
}

defineMailCase(
  "rate-limit",
  "the e-mail module of the docs sends all mails at the pace of a provider that answers 429",
  THROWS_RESPONSE,
);

defineMailCase(
  "rate-limit-thrown",
  "a handler that throws `NothingHappened` with `retryAfterMs` sends all mails at the provider's pace",
  THROWS_NOTHING_HAPPENED,
);

defineCase({
  name: "quiet-outage",
  title: "the tasks of a quiet topic all run when their service is back after two minutes",
  // With three nodes, none sees enough failures to take the topic for failing.
  full: { downMs: 120_000, everyMs: 3_000 },
  async run(world, { downMs, everyMs }) {
    await using service = await Endpoint.reserve();
    const cell = await startCell(world, 3, { tasks: { retry: LASTING_RETRY, service: service.url } });
    cell.feed(1_000 / everyMs, () => ({}));
    await Bun.sleep(downMs);
    await cell.stopFeeding();
    await expectReason(world, cell, { task: "task-0", reason: WAITS_FOR_RETRY });
    service.serve();
    const backAt = performance.now();
    world.did(`3 nodes; a task comes every ${everyMs} ms; the service refuses connections for ${downMs / 1_000} s`);
    await expectAllRunOnce(world, cell);
    world.note("seconds from its return until all have run", (performance.now() - backAt) / 1_000);
  },
});

defineCase({
  name: "silent-service",
  title: "tasks whose service never answers are not parked as poison, and run when it answers again",
  // With three nodes, none sees enough failures to take the topic for failing.
  full: { tasks: 25, handlerTimeoutMs: 300, silentMs: 40_000 },
  async run(world, { tasks, handlerTimeoutMs, silentMs }) {
    await using service = await Endpoint.reserve();
    const back = Promise.withResolvers<void>();
    service.serve(() => back.promise.then(() => new Response("done")));
    const cell = await startCell(world, 3, {
      options: { handlerTimeoutMs },
      tasks: { retry: LASTING_RETRY, service: service.url, check: "truth" },
    });
    await cell.load(tasks);
    await Bun.sleep(silentMs);
    back.resolve();
    world.did(`3 nodes, ${tasks} tasks with a check; each attempt ends at its limit for ${silentMs / 1_000} s`);
    world.expectAtLeast("time-outs of each task", Math.min(...cell.record.starts.values()), 4);
    await expectAllRunOnce(world, cell);
  },
});

/** The default of the node option `checkConcurrency`. */
const CHECK_SLOTS = 10;

defineCase({
  name: "refused-checks",
  title: "checks slow down like attempts while their service refuses connections",
  full: { nodes: 3, tasks: 3_000, downMs: 120_000 },
  async run(world, { nodes, tasks, downMs }) {
    await using service = await Endpoint.reserve();
    const cell = await startCell(world, nodes, {
      tasks: { retry: LASTING_RETRY, service: service.url, check: "service" },
    });
    await cell.load(tasks);
    const began = performance.now();
    await Bun.sleep(downMs);
    await expectReason(world, cell, {
      task: "task-0",
      reason: /checks per second|attempt \d+ of 100|later, (after \d+ failed|because its check)/,
    });
    world.did(`${nodes} nodes, ${tasks} tasks; their service refuses handlers and checks for ${downMs / 1_000} s`);
    const seconds = Math.ceil((performance.now() - began) / 1_000);
    world.expectAtMost("checks", cell.checks().length, nodes * CHECK_SLOTS * (seconds + 1));
    world.note("attempts", cell.record.allStarts);
    service.serve();
    const backAt = performance.now();
    await expectAllRunOnce(world, cell);
    world.note("seconds from its return until all have run", (performance.now() - backAt) / 1_000);
  },
});

defineCase({
  name: "cut-off-from-service",
  title: "the tasks of a node that cannot reach the service run on the other nodes within a minute",
  full: { tasks: 300 },
  async run(world, { tasks }) {
    await using service = await Endpoint.reserve();
    await using unreachable = await Endpoint.reserve();
    service.serve();
    const cell = await world.cell({ tasks: { retry: LASTING_RETRY, service: service.url } });
    await cell.start(2);
    await cell.start(1, { tasks: { service: unreachable.url } });
    await settled(cell);
    world.did(`3 nodes, ${tasks} tasks; the service refuses the connections of one node`);
    world.speed.expectAtMost("seconds until all have run", await secondsToRun(cell, { count: tasks }), 60);
    const refused = [...cell.record.starts.values()].filter((starts) => starts > 1);
    world.expectAtLeast("tasks that met that node", refused.length, tasks / cell.partitions);
    await expectAllRunOnce(world, cell);
  },
});
