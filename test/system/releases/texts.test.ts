import { expect, test } from "bun:test";
import { join } from "node:path";
import * as texts from "../../../src/util/released-texts.ts";

test("the texts that other releases write or recognise keep their words", () => {
  expect({ ...texts }).toEqual({
    TURN_WAIT: "a turn: tasks before it are being started",
    AT_CONCURRENCY: "(concurrency)",
    DUPLICATE_WAIT: "the end of another record with the same task id",
    MOVE_AFTER_CHECK: "; after its check, a retry moves to .later",
    WAITING_FOR: "waiting for ",
    NO_COORDINATOR: "the coordinator",
    NO_LEADER_LINK: "a link to the leader ",
    LEADER_SUSPECTED: ", which is suspected",
    ALL_WELL: "All well",
    BACKLOG_OF: "The backlog of",
    LAST_ERROR_IS: ", the last one with ",
    DUE_IN: " due in ",
    MUST_WAIT: " must wait: ",
    ANSWERED: "answered ",
    NO_ANSWER: "no answer",
    CONNECTION_CLOSED_TEXT: "it has closed the connection",
    STARTING: "starting",
    SAFE_TO_REPEAT: "safe to repeat",
    NOTHING_CHANGED_TEXT: "nothing was changed",
    UNKNOWN_ACTION: "action: expected one of",
    UNKNOWN_FIELD: "expected the fields of",
    TIMES_REFUSED: "runAt: expected",
    HISTORY_HINT: " (`vouch history` lists older ones)",
    IF_UNREAD: "; if its record is not read yet, ",
    ABORTED_BY: "aborted by ",
    DEAD_LETTER_GONE: "(the letter is gone)",
    DIFFERENT_PARAMETERS: "different parameters",
  });
});

test.each([
  ["role.ts", `return "${texts.NO_COORDINATOR}"`],
  ["role.ts", `\`${texts.NO_LEADER_LINK}`],
  ["leader-monitor.ts", "return `the leader "],
  ["leader-monitor.ts", texts.LEADER_SUSPECTED],
  ["leader/sync/activation.ts", `? \`${texts.WAITING_FOR}`],
  ["leader/sync/activation.ts", `: "${texts.WAITING_FOR}`],
])("src/core/%s still has %p", async (file, text) => {
  expect(await Bun.file(join(import.meta.dir, "../../../src/core", file)).text()).toContain(text);
});
