/** Scenes for the limits of a topic in the whole cell. */
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { ASKED, type Scene } from "./bench.ts";

export const limitScenes: Readonly<Record<string, Scene>> = {
  "R27: two nodes run one handler each, and the limit is 1": (bench, isBad) => {
    bench.configure({ cellLimits: [{ concurrency: 1 }] });
    const [a, b] = bench.cell();
    bench.produce("", "");
    const first = bench.run(a, 0);
    if (!isBad) bench.finish(first, "failure");
    bench.run(b, 1);
  },
  "R27: a handler starts beside an older one, after an operator's limit of 1 was confirmed": (bench, isBad) => {
    bench.configure({ operator: ["limit"] });
    const [a, b] = bench.cell();
    bench.produce("", "");
    bench.run(a, 0);
    bench.emit({ type: "limit", topic: FIRST_TOPIC, by: ASKED.by, concurrency: 1 });
    bench.emit({ ...ASKED, action: "limit", state: isBad ? "done" : "failed" });
    bench.run(b, 1);
  },
  "R27: handlers start twice as often as the rate allows": (bench, isBad) => {
    bench.configure({ cellLimits: [{ perSecond: 10 }] });
    const a = bench.node("a");
    bench.produce("");
    for (let i = 0; i < 40; i++) {
      bench.finish(bench.run(a, 0), "failure");
      bench.pass(isBad ? 50 : 100);
    }
  },
};
