/**
 * Traces a rejection that nobody has awaited to the run that made the promise. The listeners of such a rejection
 * are called in the async context of the code that has rejected it.
 *
 * Whoever owns the process listens itself, and calls `reportRejection`, as `UnexpectedExit` does. In a process of the
 * user, `observeRejections` does that.
 */
import type { Stray, StraySink } from "../handlers/attempt.ts";
import { currentAttempt } from "../handlers/handler-context.ts";

const IS_BUN = process.versions["bun"] !== undefined;
const REJECTION = "unhandledRejection";

type Callback = ((value: unknown) => unknown) | null;

/** By promise. */
const rejections = new WeakMap<object, Stray>();

/**
 * Gives the rejection to the node of its run, or to `untraced` if it has none. Returns false if nobody has taken it.
 * Call this synchronously in the listener that gets the rejection.
 */
export function reportRejection(thrown: unknown, promise?: Promise<unknown>, untraced?: StraySink): boolean {
  const attempt = currentAttempt() ?? null;
  const sink = attempt?.strays ?? untraced;
  const stray = { thrown, isAwaited: false };
  if (promise !== undefined) rejections.set(promise, stray);
  sink?.addRejection(attempt, stray);
  return sink !== undefined;
}

/** The listener of `rejectionHandled`. */
export function withdrawRejection(promise: Promise<unknown>): void {
  const stray = rejections.get(promise);
  if (stray !== undefined) stray.isAwaited = true;
}

/**
 * Makes Bun keep the async context of a rejection, as Node.js does, until the result is disposed of. Only for a process
 * that Vouch owns, because it wraps two globals.
 *
 * Bun has a context only where a callback has rejected the promise. It has none where a rejection is merely passed on:
 * in `async () => pay()`, which is how axios ends, in `Promise.all`, or in `pay().then(log)`. Once `then` is replaced,
 * Bun calls it for all of these, and it always gives a callback. A `fetch` whose connection fails gets one too.
 *
 * In the machine code of `vouch build`, `then` is read-only, and Bun has no promise hooks. There a rejection that is
 * passed on has no run, and `isPartial` is true.
 */
export function keepContextOfRejections(): Disposable & { readonly isPartial: boolean } {
  const stack = new DisposableStack();
  if (!IS_BUN) return Object.assign(stack, { isPartial: false });
  // oxlint-disable-next-line typescript/unbound-method
  const ownThen = Promise.prototype.then;
  const ownFetch = globalThis.fetch;
  function then(this: Promise<unknown>, onValue?: Callback, onError?: Callback): Promise<unknown> {
    return ownThen.call(this, onValue, onError ?? rethrow);
  }
  const fetch = new Proxy(ownFetch, { apply: (_, __, request: [Request]) => ownFetch(...request).catch(rethrow) });
  stack.use(replace(Promise.prototype, "then", then as typeof ownThen));
  stack.use(replace(globalThis, "fetch", fetch));
  return Object.assign(stack, { isPartial: Promise.prototype.then === ownThen });
}

function rethrow(error: unknown): never {
  throw error;
}

function replace<Owner extends object, Name extends keyof Owner>(
  owner: Owner,
  name: Name,
  wrapper: Owner[Name],
): Disposable {
  const own = owner[name];
  Reflect.set(owner, name, wrapper); // does nothing if it is read-only
  return {
    [Symbol.dispose](): void {
      if (owner[name] === wrapper) owner[name] = own; // otherwise a library has wrapped it again
    },
  };
}

/** Marks the listener of `observeRejections`, also in another copy of this package. */
const OBSERVER = Symbol.for("vouch.rejectionObserver");
/** All nodes of a process share one set of listeners. */
let observing: { count: number; readonly listeners: Disposable } | null = null;

/** Reports the rejections of handlers and checks until the result is disposed of. Never keeps a process from ending. */
export function observeRejections(): Disposable {
  const shared = (observing ??= { count: 0, listeners: listenPassively() });
  shared.count++;
  return {
    [Symbol.dispose](): void {
      if (--shared.count > 0) return;
      shared.listeners[Symbol.dispose]();
      observing = null;
    },
  };
}

/**
 * Any listener of `unhandledRejection` keeps the runtime from ending the process. So on Node.js, ours is there only
 * beside one of the user's. Without one, the rejection becomes an uncaught exception, which a monitor sees. Bun has no
 * such monitor. There ours always listens, and gives the runtime those rejections again that nobody else has got.
 */
function listenPassively(): Disposable {
  const events: NodeJS.EventEmitter = process;
  const stack = new DisposableStack();
  const unheard: unknown[] = [];
  const hasUsersListener = (): boolean => events.listeners(REJECTION).some((each) => !(OBSERVER in each));
  function onRejection(thrown: unknown, promise: Promise<unknown>): void {
    reportRejection(thrown, promise);
    // The other rejections of this turn must still find the listener.
    if (!hasUsersListener() && unheard.push(thrown) === 1) setImmediate(rejectAgain);
  }
  Object.assign(onRejection, { [OBSERVER]: true });
  function rejectAgain(): void {
    events.off(REJECTION, onRejection);
    for (const thrown of unheard.splice(0)) void Promise.reject(thrown);
    setTimeout(listen, 1);
  }
  /** Ours comes first, because the user's may exit at once, or remove itself. */
  function listen(): void {
    events.off(REJECTION, onRejection);
    if (!stack.disposed && (IS_BUN || hasUsersListener())) events.prependListener(REJECTION, onRejection);
  }
  const onChange = (event: unknown, listener: object): void => {
    if (event === REJECTION && !(OBSERVER in listener)) queueMicrotask(listen); // a new listener is not added yet
  };
  const listeners = {
    newListener: onChange,
    removeListener: onChange,
    uncaughtExceptionMonitor(thrown: unknown, origin: string): void {
      if (origin === REJECTION) reportRejection(thrown);
    },
    rejectionHandled: withdrawRejection,
  };
  for (const [event, listener] of Object.entries(listeners)) {
    events.on(event, listener);
    stack.defer(() => void events.off(event, listener));
  }
  stack.defer(listen);
  listen();
  return stack;
}
