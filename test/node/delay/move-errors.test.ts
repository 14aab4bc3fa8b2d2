import { expect, test } from "bun:test";
import { MoveErrorLog } from "../../../src/node/delay/move-errors.ts";

test("the restart of a broker is logged once for all topics, and hides no other error", () => {
  const lines: string[] = [];
  const log = new MoveErrorLog((level, message) => void lines.push(`${level} ${message}`));
  const fail = (name: string, why: string): void => log.failed(name, `tasks that are due in ${name} must wait: ${why}`);
  const names = Array.from({ length: 20 }, (_, i) => `t${i}.later`);
  for (const name of [...names, ...names]) fail(name, `${name} has no leader`);
  fail("secret.later", "no right to read");
  log.forget(names.pop()!);
  for (const name of names) log.works(name);
  fail("t5.later", "t5.later has no leader");
  expect(lines).toEqual([
    "error tasks that are due in t0.later must wait: t0.later has no leader",
    "error tasks that are due in secret.later must wait: no right to read",
    "info t0.later, t1.later and 17 more work again",
    "error tasks that are due in t5.later must wait: t5.later has no leader",
  ]);
});
