/** What the overview says about a node that is killed, and stays away. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";
import { overviewOf } from "./busy-cell.ts";

beforeAll(loadKeyHash);

const MINUTE_MS = 60_000;
const definitions = [{ topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", execute() {} }];

test("one of two nodes is killed: after eleven minutes the overview still names it [long]", () =>
  inDefaultCell({ definitions, nodes: 2, hasHttp: true }, (cell) => {
    const killed = cell.names[1]!;
    cell.kill(killed);
    cell.advance(11 * MINUTE_MS + 10_000);
    const { nodes, problems } = overviewOf(cell);
    const note = "left without a clean stop, 11 min ago";
    expect(nodes[1]).toMatchObject({ nodeId: killed, role: "", notes: [note] });
    expect(problems.at(-1)).toMatchObject({ level: "notice", text: `${killed} ${note}` });
  }));
