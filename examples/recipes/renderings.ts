// Before you copy this, read docs/tasks/recipes.md#a-worker-thread
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { defineTasks, NothingHappened } from "vouch";

export default defineTasks({
  topic: "renderings",
  concurrency: 4,
  onError: "unknown", // whatever the Worker throws may have come after its effect
  onUnknown: "park",

  async execute({ payload }, { signal }) {
    signal.throwIfAborted();
    const worker = new Worker(new URL("./worker.js", import.meta.url), { workerData: payload });
    let outcome: unknown;
    worker.on("message", (message) => (outcome = message));
    try {
      await Promise.race([once(worker, "message", { signal }), once(worker, "exit")]);
    } finally {
      await worker.terminate(); // the handler must not end while its Worker runs
    }
    if (outcome === "busy") throw new NothingHappened("the printer is busy");
    if (outcome !== "done") throw new Error("the Worker has ended without an outcome");
  },
});
