/** The worker: a node that runs the tasks. It is a process of its own, because a node may have to kill its process. */
import { startNode } from "vouch";
import tasks from "./tasks";

// Without this, a failed write to the console leaves the task that printed in doubt.
for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});

async function main(): Promise<void> {
  const node = await startNode({ environment: process.env }, tasks);
  for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, () => void node.stop());
  process.on("uncaughtException", (error) => {
    if (node.blame(error)) return;
    console.error(error);
    process.exit(3);
  });
  const { clean } = await node.ended;
  process.exit(clean ? 0 : 3);
}

void main();
