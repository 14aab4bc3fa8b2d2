/** "Run now" in the dashboard holds only for the due time that the operator has seen. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { SeenRecord } from "../../../../src/admin/api/actions.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { countRuns, DAY_MS, ID, inIncident } from "./incident.ts";
import { vouch } from "./terminal.ts";

beforeAll(loadKeyHash);

test.each([
  ["the tab", ["--state", "delayed"]],
  ["the search by key", ["--key", "ann"]],
])("a row of %s does not overrule a colleague who has put the task off since", (_, flags) =>
  inIncident({}, false, (cell, service) => {
    const look = (): SeenRecord => {
      const task = JSON.parse(/^\{.*/m.exec(vouch(cell, "list", FIRST_TOPIC, ...flags, "--json").text)![0]);
      return { origin: task.place ?? task.origin, dueAt: task.dueAt ?? task.at };
    };
    const reschedule = (runAt: string, row: SeenRecord) => {
      const result = act(cell, "a", { action: "reschedule", ids: [ID], only: [row], runAt })();
      cell.advance(5_000);
      return result;
    };
    cell.produce(0, ID, 1, { key: "ann", delayMs: DAY_MS });
    cell.advance(5_000);
    const seen = look();
    expect(reschedule("2100-01-01T00:00:00Z", seen).outcomes).toEqual({ rescheduled: 1 });
    const refusal = reschedule("now", seen);
    expect([refusal.outcomes, countRuns(service)]).toEqual([{ refused: 1 }, 0]);
    expect(refusal.text).toContain("2100-01-01");
    expect([reschedule("now", look()).outcomes, countRuns(service)]).toEqual([{ rescheduled: 1 }, 1]);
  }),
);
