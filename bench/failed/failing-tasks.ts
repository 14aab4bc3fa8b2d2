/** Every task dies of one of three errors, until the node's working folder has a file named "repaired". */
import { existsSync } from "node:fs";
import { defineTasks, FailedForGood } from "../../src/index.ts";
import { BENCH_TOPIC } from "../harness/topic.ts";

export default defineTasks<{ readonly n: number }>({
  topic: BENCH_TOPIC,
  onUnknown: "park",
  onError: "retry",
  execute({ id, payload: { n } }) {
    if (existsSync("repaired")) return;
    if (n % 10 === 0) throw new FailedForGood(`no customer ${crypto.randomUUID()} for ${id}`);
    throw new FailedForGood(`HTTP ${n % 3 === 0 ? 404 : 410} from https://shop.example/hooks/${n} after ${n % 900} ms`);
  },
});
