/** Preloaded into a node. It prints the CPU time of each long stretch in which the main thread has fired no timer. */
const LOGGED_FROM_MS = 20;

function usedMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

let lastMs = usedMs();
if (Bun.isMainThread)
  setInterval(() => {
    const blockMs = usedMs() - lastMs;
    lastMs += blockMs;
    if (blockMs >= LOGGED_FROM_MS) console.log(JSON.stringify({ blockMs: Math.round(blockMs), atMs: Date.now() }));
  }, 10).unref();
