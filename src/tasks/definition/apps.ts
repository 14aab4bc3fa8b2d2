/**
 * Runs `setup` and `close` of the task definitions. An "app" is what a `setup` returns, such as a connection pool;
 * handlers get it as `context.app`. Nodes, `vouch/http` and the test tools call `openApps` before they run any task.
 */
import type { AppSlot, TaskType } from "./task-type.ts";
import { bunAdvice, describeError, describeSourceLocation, TaskModuleError, VouchError } from "../../util/errors.ts";
import { endsWithin, rejectOnAbort } from "../../util/waiting.ts";

export interface AppsOptions {
  /** Aborts the wait for a `setup`. If that `setup` succeeds afterwards, its result is closed at once. */
  readonly signal?: AbortSignal | undefined;
  /** How long all calls of `close` may take together. Default: 30 s. */
  readonly closeTimeoutMs?: number | undefined;
  readonly warn?: (message: string) => void;
  readonly onCloseError: (error: Error) => void;
}

/** Calls each `close`, in the reverse order of the setups. Never rejects. A second call waits for the first. */
export type CloseApps = () => Promise<void>;

/** A task type, or an outbox relay, which has no topic. */
type AppOwner = Partial<Pick<TaskType, "topic" | "app" | "ignoredMethods" | "appViolation">>;
type WithApp = AppOwner & { readonly app: AppSlot };

const CLOSE_TIMEOUT_MS = 30_000;
const SLOW_SETUP_MS = 10_000;

export function hasApp(type: AppOwner): type is WithApp {
  return type.app !== undefined;
}

/**
 * Calls each `setup` once, one after another, and puts its result into the types that share it. If one fails, the
 * earlier ones are closed.
 */
export async function openApps(types: readonly AppOwner[], options: AppsOptions): Promise<CloseApps> {
  for (const { topic, ignoredMethods = [] } of types)
    for (const name of ignoredMethods)
      options.warn?.(
        `the ${name} of topic ${topic} is not called: expected a field (${name} = () => …), got a class's method`,
      );
  const all = types.filter(hasApp).sort((a, b) => a.app.rank - b.app.rank);
  const opened: WithApp[] = [];
  let closing: Promise<void> | undefined;
  const close: CloseApps = () => (closing ??= closeAll(opened, options));
  try {
    for (const setup of new Set(all.map(({ app }) => app.definition.setup))) {
      const sharing = all.filter(({ app }) => app.definition.setup === setup);
      await waitForSetup(sharing, options);
      opened.push(...sharing);
    }
    const violations = types.flatMap((type) => appViolations(type, options));
    if (violations.length > 0) throw new TaskModuleError(violations);
  } catch (error) {
    await close();
    throw error;
  }
  return close;
}

function ownerName(topic: string | undefined): string {
  return topic === undefined ? "outboxRelay" : `topic ${topic}`;
}

function appViolations({ topic, app, appViolation }: AppOwner, { warn }: AppsOptions): string[] {
  const violation = appViolation?.(app?.value, (message) => warn?.(`${ownerName(topic)}: ${message}`)) ?? null;
  return violation === null ? [] : [`${ownerName(topic)}: ${violation}`];
}

async function waitForSetup(sharing: readonly WithApp[], options: AppsOptions): Promise<void> {
  const { signal = new AbortController().signal, warn } = options;
  const waiting = `for the setup of ${ownerName(sharing[0]!.topic)}`;
  const timer = setInterval(() => warn?.(`waiting ${waiting}`), SLOW_SETUP_MS);
  try {
    signal.throwIfAborted();
    const aborted = rejectOnAbort(signal);
    await Promise.race([aborted, setUp(sharing).then(() => (signal.aborted ? closeAll(sharing, options) : undefined))]);
  } catch (error) {
    throw signal.aborted ? new VouchError("closed", `the node was stopped while it waited ${waiting}`) : error;
  } finally {
    clearInterval(timer);
  }
}

async function setUp(sharing: readonly WithApp[]): Promise<void> {
  const first = sharing[0]!;
  try {
    const value = await first.app.definition.setup?.();
    for (const { app } of sharing) app.value = value;
  } catch (cause) {
    const why = `${describeError(cause)}${describeSourceLocation(cause)}${bunAdvice(cause)}`;
    throw new Error(`the setup of ${ownerName(first.topic)} failed: ${why}`, { cause });
  }
}

async function closeAll(opened: readonly WithApp[], options: AppsOptions): Promise<void> {
  const { closeTimeoutMs = CLOSE_TIMEOUT_MS, onCloseError } = options;
  const deadlineMs = performance.now() + closeTimeoutMs;
  const distinct = opened.filter((type) => opened.find((other) => sharesSetupAndClose(type.app, other.app)) === type);
  for (const { topic, app } of distinct.reverse()) {
    const closed = (async () => app.definition.close?.(app.value))().catch((cause: unknown) =>
      onCloseError(new Error(`the close of ${ownerName(topic)} failed${describeSourceLocation(cause)}`, { cause })),
    );
    if (!(await endsWithin(closed, Math.max(0, deadlineMs - performance.now()))))
      onCloseError(new Error(`the close of ${ownerName(topic)} did not end within ${closeTimeoutMs} ms`));
  }
}

/** Definitions that share both `setup` and `close` share one app, which must be closed only once. */
function sharesSetupAndClose({ definition: one }: AppSlot, { definition: other }: AppSlot): boolean {
  return one.setup === other.setup && one.close === other.close;
}
