/**
 * An `AbortSignal` that checks its deadline each time user code reads it. Handlers get such a signal.
 *
 * An ordinary signal is aborted by a timer. But after the process was frozen (SIGSTOP, a paused VM), the handler can
 * resume before that timer fires, while another node already runs the task (R12). With this signal,
 * `signal.throwIfAborted()` throws at once.
 *
 * `fetch` and `AbortSignal.any` read the native state, so they learn of the abort later.
 */

/** `poll` must abort the signal's controller if the time is over. */
export interface Clocked {
  poll(): unknown;
}

const CLOCKED = Symbol("clocked");

interface ClockedSignal extends AbortSignal {
  [CLOCKED]: Clocked;
}

const native = Object.getOwnPropertyDescriptors(AbortSignal.prototype);

/** `fetch` accepts only a native signal. So the signal stays a native object, and only its prototype is replaced. */
const prototype: object = Object.create(AbortSignal.prototype, {
  aborted: {
    get(this: ClockedSignal): unknown {
      this[CLOCKED].poll();
      return native.aborted.get?.call(this);
    },
  },
  reason: {
    get(this: ClockedSignal): unknown {
      this[CLOCKED].poll();
      return native.reason.get?.call(this);
    },
  },
  throwIfAborted: {
    value(this: ClockedSignal): void {
      this[CLOCKED].poll();
      native.throwIfAborted.value?.call(this);
    },
  },
});

export function clockedController(clocked: Clocked): AbortController {
  const controller = new AbortController();
  const signal = Object.setPrototypeOf(controller.signal, prototype) as ClockedSignal;
  signal[CLOCKED] = clocked;
  return controller;
}
