/** A fake worker for pool.isolated.test.ts. Some of its seeds crash, hang, throw, or give another hash each time. */
import { serve } from "./serve-seeds.ts";

serve((seed) => {
  if (seed === 3) process.exit(3);
  while (seed === 5);
  if (seed === 7) throw new Error("seven");
  const hash = seed === 9 ? String(performance.now()) : "h";
  return {
    seed,
    coordinator: "zookeeper",
    violation: null,
    hash,
    virtualMs: 36_000,
    tasks: 100,
    runs: 101,
    judged: 60,
    aborts: 0,
    isPair: false,
    faults: { kill: 2 },
    story: [],
  };
}, Promise.resolve());
