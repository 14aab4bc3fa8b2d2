/** Every task dies, and has an `onFailed`. That closes it if the node's working folder has a file named "closes". */
import { existsSync } from "node:fs";
import { defineTasks } from "../../src/index.ts";
import failing from "./failing-tasks.ts";

const answer = existsSync("closes") ? "close" : undefined;

export default defineTasks<{ readonly n: number }>({ ...failing, onFailed: () => answer });
