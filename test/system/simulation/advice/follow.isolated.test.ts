/**
 * Follows Vouch's advice. In each scene, an operator looks at the task and tries some commands. Each command that the
 * output suggests is then run in a fresh copy of the scene. It must be accepted, and do what the text said.
 */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { JournalOutcome } from "../../../../src/core/protocol/outcomes.ts";
import { FOLLOWS_FAILURE, KEEPS_DOUBT } from "../../../../src/node/inspect/wait-reasons.ts";
import { WaitFinder } from "../../../../src/node/inspect/why-waits.ts";
import type { Simulation } from "../simulation.ts";
import { countRuns, ID, inIncident, type Service } from "./incident.ts";
import { ENDS, NO_ADVICE, type Scene, send, type Staging, WAITS } from "./scenes.ts";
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

const ARGUMENT = `${FIRST_TOPIC}|${ID}|t\\d+|--(?:topic|group|as-of|state|per-second|why|key) [\\w,-]+|--[a-z-]+`;
const COMMAND = new RegExp(`vouch ([a-z]+)((?: (?:${ARGUMENT}))*)`, "g");

/** A sentence can name a command without its arguments, which the operator then fills in. */
function findCommands(output: string, { isAboutToEnd }: Scene = {}): string[] {
  const text = output
    .replaceAll(/\s+/g, " ")
    .replaceAll("it can be cancelled, unless it is about to be dead or parked", isAboutToEnd ? "" : "vouch cancel")
    .replaceAll("it can be cancelled", "vouch cancel")
    .replaceAll("it can be closed", "vouch close --did-not-happen")
    .replaceAll("`vouch task`", `vouch task ${ID}`)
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

function isStopped({ story, runs }: Aftermath): boolean {
  return runs === 0 && /^\S+ (cancelled|parked)|stopped\s+by/.test(story);
}

function follow(cell: Simulation, service: Service, command: string, { repairCell }: Scene): void {
  const argv = command.split(" ").slice(1);
  const runsBefore = countRuns(service);
  const { code, text } = vouch(cell, ...argv);
  const awaitsRepair = repairCell !== undefined && text.includes("1 pending");
  // While no check can clear a doubt, `--force` promises only that no attempt starts.
  const isOnlyStopped = argv.includes("--force") && /gets\s+no\s+further\s+attempt/.test(text);
  if (!awaitsRepair) expect(code, `${command}\n${text}`).toBe(isOnlyStopped ? 4 : 0);
  const isKept = isOnlyStopped ? isStopped : PROMISES[argv[0]!];
  if (isKept === undefined) return;
  service.isRepaired = true;
  repairCell?.(cell);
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
        for (const command of findCommands(vouch(cell, ...argv).text, scene))
          triesBefore.getOrInsert(command, tries.slice(0, i + 1));
    });
  for (const [command, tries] of triesBefore)
    inScene((cell, service) => {
      for (const argv of tries) vouch(cell, ...argv);
      // A repair lets the backlog run, and would overtake a cancel. But a cancel may need the check.
      service.isRepaired = scene.check !== undefined || !command.startsWith("vouch cancel");
      follow(cell, service, command, scene);
    });
}

function declare(
  what: string,
  all: Readonly<Record<string, Staging>>,
  reach: (cell: Simulation, name: string, scene: Scene) => void,
): void {
  for (const [name, staging] of Object.entries(all))
    for (const [i, scene] of (typeof staging === "string" ? [] : [staging].flat()).entries())
      for (const hasCheck of scene.hasCheck === undefined ? [true, false] : [scene.hasCheck]) {
        const tag = IN_THE_GATE.includes(name) ? "" : " [long]";
        test(`the advice works for the ${what} "${name}" (${i + 1}), ${hasCheck ? "with" : "without"} a check${tag}`, () =>
          followAll(scene, hasCheck, (cell) => reach(cell, name, scene)));
      }
}

declare("wait", WAITS, (cell, name, { isBrief }) => {
  const offset = cell.log[0]!.findLastIndex(({ taskId }) => taskId === ID);
  const seen = new Set<string | undefined>();
  const waits = (): boolean => {
    for (const { core, process } of cell.nodes.values()) {
      const partition = core?.member.state.partitions.get(cell.partitionIdOf(0));
      if (partition === undefined) continue;
      const finder = new WaitFinder(core!.member.state, process.monotonicMs());
      // "key" is the reason of a topic. Its tasks have more exact ones.
      seen.add((name === "key" ? finder.ofTopic([partition]) : finder.ofTask(partition, offset))?.reason);
    }
    return seen.has(name);
  };
  cell.until(waits, 60_000, isBrief ? 0.25 : 250);
  expect([...seen]).toContain(name);
});

test("no sentence for a reason to wait suggests a command", async () => {
  const inspect = ["wait-reasons", "task-waits", "find-blockers"].map((name) => `node/inspect/${name}.ts`);
  for (const path of [...inspect, "admin/text/words.ts"]) {
    const source = await Bun.file(`${import.meta.dir}/../../../../src/${path}`).text();
    const withoutComments = new Bun.Transpiler({ loader: "ts" }).transformSync(source);
    expect(findCommands(withoutComments), path).toEqual([]);
  }
});

test("each reason for which `vouch status` reports a long wait, and suggests `vouch list`, has a scene", () => {
  expect([...FOLLOWS_FAILURE, ...KEEPS_DOUBT].filter((reason) => WAITS[reason] === NO_ADVICE)).toEqual([]);
});

declare("end", ENDS, (cell, name) => {
  const outcome = JournalOutcome[name as keyof typeof JournalOutcome];
  expect(cell.until(() => cell.rows.some(({ end }) => end === outcome), 60_000)).toBe(true);
  cell.advance(3_000);
});
