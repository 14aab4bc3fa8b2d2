/**
 * The tasks of a small shop, for the browser tests and the screenshots. A task's payload says how it goes. Only the
 * cell's first topic has no check.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { EffectReader, EffectWriter } from "../../../src/cli/demo/effect-record.ts";
import { defineTasks, FailedForGood, type TaskContext, NothingHappened, OutcomeUnknown } from "../../../src/index.ts";
import { FILES, FIXED, gateFile, readSetting } from "../../system/e2e/harness/tasks.ts";

export interface ShopWork {
  readonly ms?: number;
  /** Until the test fixes the handlers, each attempt throws this message. */
  readonly error?: string;
  readonly fails?: keyof typeof ERRORS;
  /** From this attempt on, the error is over. */
  readonly succeedsAt?: number;
  /** An export of this many pages. After page N of `waitsAfter`, it waits for the gate `page-N`. */
  readonly report?: { readonly pages: number; readonly waitsAfter: readonly number[] };
  /** Until the test fixes the handlers, an attempt stands still at this point. */
  readonly stalls?: "before its effect" | "after its effect";
  /** A follow-up for the cell's last topic. */
  readonly mail?: ShopWork & { readonly to: string };
}

const ERRORS = { "for good": FailedForGood, unknown: OutcomeUnknown, "for now": NothingHappened };

const { node, folder, topics } = readSetting();
const writer = new EffectWriter(join(folder, FILES.effects));
const reader = new EffectReader(join(folder, FILES.effects));
const done = new Set<string>();

async function exportPages(
  { pages, waitsAfter }: NonNullable<ShopWork["report"]>,
  { progress, log, signal }: TaskContext,
): Promise<void> {
  for (let page = 1; page <= pages; page++) {
    log.info("exported a page", { page, rows: 500 });
    progress(page / pages, `page ${page} of ${pages}`);
    if (!waitsAfter.includes(page)) continue;
    log.warn("the storage is busy", { response: "<h1>Slow down</h1>\r\n" });
    while (!existsSync(gateFile(folder, `page-${page}`))) await sleep(50, undefined, { signal });
  }
}

async function untilFixed(): Promise<void> {
  while (!existsSync(gateFile(folder, FIXED))) await sleep(50);
}

export default topics.map((topic, index) =>
  defineTasks<ShopWork>({
    topic,
    onUnknown: "park",
    onError: "retry",
    retry: { attempts: 5, delaysMs: [100] },
    handlerTimeoutMs: 600_000, // an export runs for as long as a test watches it
    ...(index === 0 && { schedules: { "leap-day": { cron: "0 6 29 2 *", timeZone: "UTC", payload: {} } } }),
    async execute({ id, payload: { ms = 0, error, fails = "for good", succeedsAt, mail, report, stalls } }, context) {
      const { token, signal, attempt } = context;
      const line = { taskId: encodeURIComponent(id), node, pid: process.pid, token: token.toString() };
      writer.append({ ...line, kind: "start" });
      if (ms > 0) await Bun.sleep(ms);
      if (report !== undefined) await exportPages(report, context);
      const isOver = succeedsAt === undefined ? existsSync(gateFile(folder, FIXED)) : attempt >= succeedsAt;
      if (error !== undefined && !isOver) throw new ERRORS[fails](error);
      if (mail !== undefined) await context.send(topics.at(-1)!, mail, { key: mail.to });
      if (stalls === "before its effect") await untilFixed();
      signal.throwIfAborted();
      writer.append({ ...line, kind: "effect" });
      if (stalls === "after its effect") await untilFixed();
    },
    ...(index > 0 && {
      check({ id }) {
        for (const { kind, taskId } of reader.readNew()) if (kind === "effect") done.add(taskId);
        return done.has(encodeURIComponent(id)) ? "executed" : "not-executed";
      },
    }),
  }),
);
