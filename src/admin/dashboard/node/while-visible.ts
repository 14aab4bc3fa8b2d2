/** Stops the dashboard's requests while its tab is hidden, so that a forgotten tab costs the node nothing. */
import { useEffect, useState } from "preact/hooks";

/** Runs `work` while the tab is visible. It is aborted when the tab is hidden, and restarted when an input changes. */
export function useWhileVisible(work: (signal: AbortSignal) => Promise<void>, inputs: readonly unknown[]): void {
  const [isHidden, setHidden] = useState(document.hidden);
  useEffect(() => {
    const follow = (): void => setHidden(document.hidden);
    follow();
    document.addEventListener("visibilitychange", follow);
    return () => document.removeEventListener("visibilitychange", follow);
  }, []);
  useEffect(() => {
    const stop = new AbortController();
    if (!isHidden) void work(stop.signal);
    return () => stop.abort();
  }, [isHidden, ...inputs]);
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
