/** The journal keeps an operator's `--why` beside the name. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { TaskContext } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood, OutcomeUnknown } from "../../../../src/tasks/errors/outcome-errors.ts";
import { WHY_LENGTH_MAX } from "../../../../src/admin/api/actions.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { DAY_MS, ID, inIncident, throttleForADay, type Trouble } from "./incident.ts";
import { vouch } from "./terminal.ts";

beforeAll(loadKeyHash);

const WHY = 'ticket "47"\n\u001b[2J\u202e<b>ü';
const SHOWN = 'anna ("ticket \\"47\\"\\n\\u001b[2J\\u202e<b>ü")';

const pause = (cell: Simulation) => vouch(cell, "pause", FIRST_TOPIC, "--why", "a deploy");
const send = (cell: Simulation) => cell.produce(0, ID, 1);
const die = () => Promise.reject(new FailedForGood("declined"));

const STATES = {
  dead: [die, send],
  running: [() => Bun.sleep(10_000), send],
  retrying: [throttleForADay, send],
  delayed: [die, (cell) => cell.produce(0, ID, 1, { delayMs: DAY_MS })],
  waiting: [die, (cell) => (pause(cell), send(cell))],
  rerun: [die, (cell) => (send(cell), cell.advance(5_000), pause(cell), vouch(cell, "rerun", FIRST_TOPIC, ID))],
} satisfies Record<string, [Trouble["work"], (cell: Simulation) => unknown]>;

const storyOf = (cell: Simulation, id: string): string => vouch(cell, "task", id).text.replace(/\s+/g, " ");

test.each([
  ["rerun --all", "dead"],
  [`close ${ID} --happened`, "dead"],
  [`abort ${ID}`, "running"],
  [`reschedule ${ID} --now`, "delayed"],
  [`cancel ${ID}`, "delayed"],
  [`cancel ${ID}`, "waiting"],
  ["cancel --waiting", "waiting"],
  ["cancel --waiting --delayed", "delayed"],
  [`cancel ${ID} --force`, "retrying"],
  [`cancel ${ID} --force`, "rerun"],
  ["cancel --reruns", "rerun"],
] as const)("after %s of a %s task and a restart, the story and the history show the reason as text", (line, state) => {
  const [work, prepare] = STATES[state];
  inIncident({ work }, true, (cell) => {
    prepare(cell);
    cell.advance(5_000);
    const [command, ...argv] = line.split(" ");
    vouch(cell, command!, FIRST_TOPIC, ...argv, "--by", "anna", "--why", WHY);
    expect(storyOf(cell, ID)).toContain(SHOWN);
    vouch(cell, "resume", FIRST_TOPIC);
    cell.advance(5_000);
    cell.kill("a");
    cell.start("a");
    cell.advance(20_000);
    expect(storyOf(cell, ID)).toContain(SHOWN);
    expect(vouch(cell, "history").text).toContain(SHOWN);
    const lines = vouch(cell, "history", "--json").text.split("\n");
    const rows = lines.filter((text) => text.startsWith("{")).map((text) => JSON.parse(text));
    expect(rows.map(({ why, abortedWhy, takenBack }) => why ?? abortedWhy ?? takenBack?.why)).toContain(WHY);
  });
});

test("a cancelled task that is parked, because its attempt may have had an effect, keeps the reason too", () => {
  const work = () => Bun.sleep(8_000).then(() => Promise.reject(new OutcomeUnknown("no answer")));
  inIncident({ work, options: { onUnknown: "execute" } }, false, (cell) => {
    send(cell);
    cell.advance(1_000);
    vouch(cell, "cancel", FIRST_TOPIC, ID, "--force", "--by", "anna", "--why", WHY);
    cell.advance(15_000);
    expect(vouch(cell, "history", "--outcome", "parked").text).toContain(`stopped by ${SHOWN}`);
  });
});

test("the reason for an abort outlasts a journal that takes no rows for a while", () =>
  inIncident({ work: () => Bun.sleep(2_000) }, false, (cell) => {
    send(cell);
    cell.advance(1_000);
    cell.kafka.brokers.journalTrouble.failed = 1;
    vouch(cell, "abort", FIRST_TOPIC, ID, "--by", "anna", "--why", WHY);
    cell.kafka.brokers.journalTrouble.failed = 0;
    cell.advance(5_000);
    expect(vouch(cell, "history").text).toContain(`aborted by ${SHOWN}`);
  }));

test.each(["readable", "hashed"] as const)(
  "the reason for an abort during a drain reaches the next owner's row, with %s ids",
  (journalIds) => {
    const execute = (_: unknown, { signal }: TaskContext) =>
      new Promise((resolve) => signal.addEventListener("abort", resolve));
    const prepare = (cell: Simulation): void => cell.names.forEach((name) => cell.configure(name, { journalIds }));
    inDefaultCell(
      { definitions: [{ topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", execute }], nodes: 3, prepare },
      (cell) => {
        cell.produce(cell.owner.indexOf("a"), ID, 1);
        cell.advance(1_000);
        cell.drain("a");
        cell.advance(2_000);
        vouch(cell, "abort", FIRST_TOPIC, ID, "--by", "anna", "--why", WHY);
        cell.until(() => !cell.isAlive("a"), 60_000);
        cell.start("a");
        cell.advance(10_000);
        expect(vouch(cell, "history").text).toContain(`aborted by ${SHOWN}`);
      },
    );
  },
);

test("a reason that is empty or too long is refused", () =>
  inIncident({ work: die }, false, (cell) => {
    send(cell);
    cell.advance(5_000);
    const close = (why: string): string => vouch(cell, "close", FIRST_TOPIC, ID, "--happened", "--why", why).text;
    for (const why of ["", " ", "x".repeat(WHY_LENGTH_MAX + 1)])
      expect(close(why)).toContain("--why: expected a text of 1 to 1000 characters");
    expect(close("語".repeat(WHY_LENGTH_MAX))).toContain("1 closed");
  }));
