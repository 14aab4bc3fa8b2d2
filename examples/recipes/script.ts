// Before you copy this, read docs/tasks/recipes.md#a-script
import { spawn } from "node:child_process";
import { once } from "node:events";
import { defineTasks } from "vouch";

export default defineTasks({
  topic: "jobs",
  onError: "unknown", // a script that fails may have done a part of its work
  onUnknown: "park",

  async execute({ reference }, { signal }) {
    signal.throwIfAborted();
    const child = spawn("sh", ["job.sh", reference], { detached: true, stdio: ["ignore", "inherit", "inherit"] });
    const killGroup = () => {
      try {
        if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
      } catch (error) {
        if ((error as { code?: string }).code !== "ESRCH") throw error; // ESRCH: all have ended
      }
    };
    signal.addEventListener("abort", killGroup);
    try {
      const [code, killedBy] = await once(child, "exit");
      if (code !== 0) throw new Error(`job.sh has ended with ${code ?? killedBy}`);
    } finally {
      signal.removeEventListener("abort", killGroup);
      killGroup(); // ends what the script has left in the background
    }
  },
});
