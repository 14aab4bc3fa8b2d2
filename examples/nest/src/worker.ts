/** The worker: a node that runs the tasks. It is a process of its own, because a node may have to kill its process. */
import { runWorker } from "vouch";

void runWorker(() => import("./tasks.js"));
