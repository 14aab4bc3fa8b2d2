/** Hooks for work in the background, and for what the browser changes by itself. */
import { useEffect, useState } from "preact/hooks";

type Work = (signal: AbortSignal) => Promise<void>;

/** Runs `work`. It is aborted when its component goes, and aborted and begun again when an input changes. */
export function useAbortable(work: Work, inputs: readonly unknown[]): void {
  useEffect(() => {
    const stop = new AbortController();
    void work(stop.signal);
    return () => stop.abort();
  }, inputs);
}

/** Like `useAbortable`, but only while the tab is visible, so that a forgotten tab costs the node nothing. */
export function useWhileVisible(work: Work, inputs: readonly unknown[]): void {
  const isHidden = useBrowserValue(document, "visibilitychange", () => document.hidden);
  useAbortable((signal) => (isHidden ? Promise.resolve() : work(signal)), [isHidden, ...inputs]);
}

/** Returns what `read` gives, and reads again after each such event. */
export function useBrowserValue<Value>(target: EventTarget, event: string, read: () => Value): Value {
  const [value, setValue] = useState(read);
  useEffect(() => {
    const follow = (): void => setValue(read());
    follow();
    target.addEventListener(event, follow);
    return () => target.removeEventListener(event, follow);
  }, []);
  return value;
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
