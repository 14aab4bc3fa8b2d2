import { expect, test } from "bun:test";
import { join } from "node:path";
import type { TaskEnd } from "../../../src/admin/api/task-end.ts";
import { blocks } from "../docs/markdown.ts";
import { IN_DOUBT_PER_HANDLER } from "../../system/e2e/harness/expectations.ts";
import { type Followed, followReadme, lastReport, ROOT } from "./follow-readme.ts";
import { RUNTIMES } from "../../support/nodejs/runtimes.ts";

const CONCURRENCY = 10;
const IN_DOUBT_MAX = IN_DOUBT_PER_HANDLER * CONCURRENCY;

function expectCleanEnd({ code, err, leftOver }: Followed): void {
  expect({ code, err, leftOver }).toMatchObject({ code: 0, leftOver: false });
}

test.each(RUNTIMES)(
  "payments: a node dies while it works; no payment is lost or made twice, on %s",
  async (_, runtime) => {
    await using run = await followReadme("payments", ["default 2000"], { runtime });
    expectCleanEnd(run);
    const report = lastReport(run.out, "payments");
    expect(report).toMatchObject({ payments: 2_000, "paid twice": 0, cents: (2_000 * 2_001) / 2 });
    expect(report["refused for a moment"]).toBeGreaterThan(0);
    // Look-ups also find the payments that the dead node made and did not report.
    expect(report["booked, but answered too late"]).toBeGreaterThan(0);
    expect(report["look-ups: paid"]).toBeGreaterThan(report["booked, but answered too late"]!);
    expect(report["look-ups: not paid"]).toBeGreaterThan(0);
  },
);

async function reportWithWrongCheck(FINDS: "nothing" | "own"): Promise<Record<string, number>> {
  const mutate = (script: string): string =>
    script.replace("examples/payments/tasks.ts", "test/project/examples/payments-wrong-check.ts");
  await using run = await followReadme("payments", ["default 2000"], { mutate, environment: { FINDS } });
  return lastReport(run.out, "payments");
}

test("payments: with a check that looks in the wrong place the same run pays twice", async () => {
  const report = await reportWithWrongCheck("own");
  expect(report["payments"]).toBe(2_000);
  expect(report["paid twice"]).toBeGreaterThan(0);
});

test("payments: a check that finds nothing is not believed, so some payments wait and none is made twice", async () => {
  const report = await reportWithWrongCheck("nothing");
  expect(report["payments"]).toBeWithin(1_900, 2_000);
  expect(report["paid twice"]).toBe(0);
});

test.each(RUNTIMES)(
  "accounts: a node dies while it works; each account keeps its order, and the cell its limits, on %s",
  async (_, runtime) => {
    await using run = await followReadme("accounts", ["default 1000"], { runtime });
    expectCleanEnd(run);
    const report = lastReport(run.out, "entries booked");
    expect(report).toMatchObject({ "entries booked": 1_000, "booked twice": 0, "out of order": 0 });
    expect(report["refused for a moment"]).toBeGreaterThan(0);
    expect(report["most at once"]).toBeLessThanOrEqual(8);
    // The worst cases of docs/reference/limits.md, and the requests that began in the second before.
    expect(report["most in a second"]).toBeLessThanOrEqual(100 + 4 * 21 + 8);
    expect(report["most in a second for one account"]).toBeLessThanOrEqual(23 + 1);
  },
);

test("accounts: without order and limits the same run overdraws accounts and floods the bank", async () => {
  const mutate = (script: string): string =>
    script
      .replace("examples/accounts/tasks.ts", "test/project/examples/accounts-without-policies.ts")
      .replace(/^curl .*after=.*\n/gm, "")
      .replace("kill ${node[2]}", "kill ${node[1]} ${node[2]}");
  await using run = await followReadme("accounts", ["default 1000"], { mutate });
  const report = lastReport(run.out, "entries booked");
  expect(report["out of order"]).toBeGreaterThan(0);
  expect(report["refused as an overdraft"]).toBeGreaterThan(0);
  expect(report["most at once"]).toBeGreaterThan(8);
});

test("python: a node dies while the service works; no payment is lost or made twice", async () => {
  // On a busy machine, the service listens only after the first `curl`.
  const mutate = (script: string): string => script.replace(/^(python3 \S+)/m, "{ command sleep 3; exec $1; }");
  await using run = await followReadme("python", ["default 2000"], { mutate });
  expectCleanEnd(run);
  const report = lastReport(run.out, "payments");
  expect(report).toMatchObject({ payments: 2_000, "paid twice": 0, cents: (2_000 * 2_001) / 2 });
  expect(report["checks: executed"]).toBeGreaterThan(0);
});

test.each(RUNTIMES)(
  "emails: a node dies while it works; mails that it may have sent are parked, and an operator sends the missing ones, on %s",
  async (_, runtime) => {
    const mails = 2_000;
    const environment = { LOG_EVERY_MS: "300" };
    await using run = await followReadme("emails", [`default ${mails}`], { environment, runtime });
    expectCleanEnd(run);
    const parked = await run.lines("parked.txt");
    const sent = new Set(await run.lines("sent.txt"));

    const unsent = Array.from({ length: mails }, (_, i) => `mail-${i + 1}`).filter((id) => !sent.has(id));
    for (const id of unsent) expect(parked).toContain(id);
    const untilReview = run.out.slice(0, run.out.lastIndexOf("Unresolved in emails"));
    expect(lastReport(untilReview, "mailboxes reached")["reached twice"]).toBe(0);
    const reasons = [...run.out.matchAll(/^\d+ (\w+ in emails \(.+?\))/gm)].map(([, reason]) => reason);
    expect(new Set(reasons)).toEqual(new Set(["parked in emails (unknown)"]));

    // Only mails that may have been sent are parked: those of the dead node, and those whose answer came too late.
    const report = lastReport(run.out, "mailboxes reached");
    const late = report["sent, but answered too late"]!;
    expect(parked.length).toBeGreaterThanOrEqual(late + report["clients gone before their answer"]!);
    expect(parked.length).toBeGreaterThan(late);
    expect(parked.length).toBeLessThanOrEqual(late + IN_DOUBT_MAX);

    expect(report).toMatchObject({ "mailboxes reached": mails, "reached twice": 0 });
  },
);

test.each(RUNTIMES)(
  "webhooks: a node dies while it works; no event is lost or taken twice, and each dead or parked record has a reason, on %s",
  async (_, runtime) => {
    const shop = 1_400;
    const moved = 10;
    const old = 600;
    const list = `bun run node.ts history --outcome dead,parked --json > "$VOUCH_DATA_DIR/aside.ndjson"`;
    const mutate = (script: string): string => script.replace("node.ts failed\n", (line) => `${line}${list}\n`);
    await using run = await followReadme("webhooks", [`default ${shop + moved + old}`], { mutate, runtime });
    expectCleanEnd(run);
    const rows = (await run.lines("aside.ndjson")).map((line) => JSON.parse(line) as TaskEnd);
    // After a crash, a record can have its row twice.
    const byPosition = new Map(
      rows
        .filter(({ end }) => !end.endsWith("Elsewhere"))
        .map((row) => [`${row.topic}:${row.partition}:${row.offset}`, row]),
    );
    const deadOrParked = [...byPosition.values()].map((row) => ({ ...row, id: row.taskId! }));
    const dead = deadOrParked.filter(({ letterTopic }) => letterTopic === "webhooks.dead");
    const parked = deadOrParked.filter(({ letterTopic }) => letterTopic === "webhooks-blind.parked");
    const report = lastReport(run.out, "events taken by the shop");
    const late = report["taken, but answered too late"]!;

    expect(report).toMatchObject({ "events taken by the shop": shop, "taken twice": 0 });
    expect(report["refused for a moment"]).toBeGreaterThan(0);
    // Besides the events with a late answer, those of the dead node are looked up or parked.
    expect(report["look-ups: taken"]! + parked.length).toBeGreaterThan(late);

    // The response 404 is final: there is no second attempt.
    expect(dead.map(({ id }) => id).sort()).toEqual(Array.from({ length: moved }, (_, i) => `moved-${i + 1}`).sort());
    for (const deadLetter of dead) expect(deadLetter).toMatchObject({ end: "failedForGood", attempts: 1 });
    expect(run.out).toMatch(
      /^10 dead in webhooks \(failed-for-good\).*\n {2}\| FailedForGood: 404 nobody lives here$/m,
    );

    // The old receiver has no look-up. So each of its events was taken, parked, or both.
    expect(deadOrParked).toHaveLength(dead.length + parked.length);
    const settled = new Set([...(await run.lines("inbox.txt")), ...parked.map(({ id }) => id)]);
    expect([...settled].filter((id) => id.startsWith("old-"))).toHaveLength(old);
    expect(new Set(parked.map(({ id }) => id)).size).toBe(parked.length);
    expect(parked.length).toBeLessThanOrEqual(late + IN_DOUBT_MAX);
  },
);

test.each(RUNTIMES)(
  "G3: token-sink: a node dies while it works; the late requests are refused, as the README prints, on %s",
  async (_, runtime) => {
    await using run = await followReadme("token-sink", [], { runtime });
    expectCleanEnd(run);
    const [printed] = blocks(await Bun.file(join(ROOT, "examples/token-sink/README.md")).text(), "text");
    expect(run.out).toContain(printed!);
  },
);

test("G3: token-sink: a sink that compares no tokens makes the late moves twice", async () => {
  const withoutComparison = `sed 's/token > .token/& AND 0/' examples/token-sink/service.ts > "$VOUCH_DATA_DIR/service.ts"`;
  const mutate = (script: string): string =>
    script
      .replace("node examples/token-sink/service.ts", `${withoutComparison}\nbun run "$VOUCH_DATA_DIR/service.ts"`)
      .replace(/^curl .*after=3000/m, "sleep 0\n$&");
  await using run = await followReadme("token-sink", ["default 3000"], { mutate });
  expect(lastReport(run.out, "moves")["moved twice"]).toBeGreaterThan(0);
});
