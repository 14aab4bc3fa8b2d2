/**
 * Follows Vouch's advice. In each scene, an operator looks at the task and tries some commands. Each command that the
 * output suggests is then run in a fresh copy of the scene. It must be accepted, and do what the text said.
 */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { WaitFinder } from "../../../src/inspect/why-waits.ts";
import type { Simulation } from "../simulation.ts";
import { countRuns, ID, inIncident, type Service } from "./incident.ts";
import { ENDS, type Scene, send, type Staging, WAITS } from "./scenes.ts";
import { vouch } from "./terminal.ts";

beforeAll(loadKeyHash);

const TASK = [FIRST_TOPIC, ID];
/** The commands of one list are typed one after the other. */
const FIRST_TRIES = [
  [["task", ID], ["status"], ["status", "--json"], ["failed"], ["rerun", ...TASK, "--dry-run"], ["cancel", ...TASK]],
  [
    ["abort", ...TASK],
    ["reschedule", ...TASK, "--now"],
  ],
];
const IN_THE_GATE = ["paused", "back-off-in-doubt", "dead", "parked", "postponedUnclear"];

const ARGUMENT = `${FIRST_TOPIC}|${ID}|t\\d+|--(?:topic|group|as-of|state|per-second|why) [\\w,-]+|--[a-z-]+`;
const COMMAND = new RegExp(`vouch ([a-z]+)((?: (?:${ARGUMENT}))*)`, "g");

/** A sentence can name a command without its arguments, which the operator then fills in. */
function findCommands(output: string): string[] {
  const text = output
    .replaceAll(/\s+/g, " ")
    .replaceAll("it can be cancelled", "vouch cancel")
    .replaceAll("it can be closed", "vouch close --did-not-happen")
    .replaceAll("--per-second N", "--per-second 5");
  return [...text.matchAll(COMMAND)].map(([whole, name, rest]) => {
    if (rest!.includes(FIRST_TOPIC) || !(name! in PROMISES)) return whole;
    return `vouch ${name} ${name === "pause" || name === "resume" ? FIRST_TOPIC : TASK.join(" ")}${rest}`;
  });
}

interface Aftermath {
  /** What `vouch task` and `vouch status` say some seconds after the command. */
  readonly story: string;
  readonly status: string;
  readonly runs: number;
  readonly command: string;
}

/** The commands that only show something are not here. */
const PROMISES: Readonly<Record<string, (after: Aftermath) => boolean>> = {
  cancel: ({ story, runs }) => runs === 0 && story.startsWith(`${ID}: cancelled`),
  reschedule: ({ story, status }) => /^\S+ (executed|parked)/.test(story) || /paused/i.test(status),
  rerun: ({ story, runs }) => runs === 1 && story.startsWith(`${ID}: executed`),
  close: ({ story, status, runs }) => runs === 0 && story.includes("closed by") && !status.includes("Unresolved"),
  abort: ({ story, runs }) => runs === 0 && story.startsWith(`${ID}: parked`),
  pause: ({ status, runs }) => runs === 0 && /paused/i.test(status),
  resume: ({ status }) => !/paused/i.test(status),
  limit: ({ status, command }) => /limited/i.test(status) !== command.includes("--clear"),
};

function follow(cell: Simulation, service: Service, command: string): void {
  const argv = command.split(" ").slice(1);
  const runsBefore = countRuns(service);
  const { code, text } = vouch(cell, ...argv);
  expect(code, `${command}\n${text}`).toBe(0);
  const isKept = PROMISES[argv[0]!];
  if (isKept === undefined) return;
  service.isRepaired = true;
  cell.advance(8_000);
  const [story, status] = [vouch(cell, "task", ID).text, vouch(cell, "status").text];
  const runs = countRuns(service) - runsBefore;
  expect(isKept({ story, status, runs, command }), `${command}: ${runs} runs\n${story}\n${status}`).toBe(true);
}

function followAll(scene: Scene, hasCheck: boolean, reach: (cell: Simulation) => void): void {
  const inScene = <T>(use: (cell: Simulation, service: Service) => T): T =>
    inIncident(scene, hasCheck, (cell, service) => {
      (scene.begin ?? send)(cell);
      reach(cell);
      return use(cell, service);
    });
  const triesBefore = new Map<string, readonly string[][]>();
  for (const tries of FIRST_TRIES)
    inScene((cell) => {
      for (const [i, argv] of tries.entries())
        for (const command of findCommands(vouch(cell, ...argv).text))
          triesBefore.getOrInsert(command, tries.slice(0, i + 1));
    });
  for (const [command, tries] of triesBefore)
    inScene((cell, service) => {
      for (const argv of tries) vouch(cell, ...argv);
      // A repair lets the backlog run, and would overtake a cancel. But a cancel may need the check.
      service.isRepaired = scene.check !== undefined || !command.startsWith("vouch cancel");
      follow(cell, service, command);
    });
}

function declare(
  what: string,
  all: Readonly<Record<string, Staging>>,
  reach: (cell: Simulation, name: string) => void,
): void {
  for (const [name, staging] of Object.entries(all))
    for (const [i, scene] of (typeof staging === "string" ? [] : [staging].flat()).entries())
      for (const hasCheck of scene.hasCheck === undefined ? [true, false] : [scene.hasCheck]) {
        const tag = IN_THE_GATE.includes(name) ? "" : " [long]";
        test(`the advice works for the ${what} "${name}" (${i + 1}), ${hasCheck ? "with" : "without"} a check${tag}`, () =>
          followAll(scene, hasCheck, (cell) => reach(cell, name)));
      }
}

declare("wait", WAITS, (cell, name) => {
  const offset = cell.log[0]!.findLastIndex(({ taskId }) => taskId === ID);
  const seen = new Set<string | undefined>();
  const waits = (): boolean => {
    const { core, process } = cell.nodes.get("a")!;
    const { state } = core!.member;
    const partition = state.partitions.get(cell.partitionIdOf(0));
    const wait = partition && new WaitFinder(state, process.monotonicMs()).ofTask(partition, offset);
    return seen.add(wait?.reason).has(name);
  };
  cell.until(waits, 60_000, 250);
  expect([...seen]).toContain(name);
});

declare("end", ENDS, (cell, name) => {
  const outcome = JournalOutcome[name as keyof typeof JournalOutcome];
  expect(cell.until(() => cell.rows.some(({ end }) => end === outcome), 60_000)).toBe(true);
  cell.advance(3_000);
});
