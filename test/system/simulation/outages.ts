/**
 * Faults that take down the whole cell while more tasks wait than it has slots. The waiting tasks must run afterwards.
 * swarm.ts adds one or two of them to some runs.
 */
import { lasts, type AimedPhase, type AimedStep } from "./aimed-faults.ts";
import type { Act } from "./fault-plan.ts";

const any = (act: Act, more: Partial<AimedStep> = {}): AimedStep => ({ act, target: "any", ...more });

/** These ranges do not overlap, so the steps of an outage keep their order. */
const EARLY = lasts("lease", 0.1, 1.5);
const THEN = lasts("lease", 1.6, 2);
const AFTERWARDS = lasts("lease", 2.1, 3);

const stop = (after: AimedStep["after"]): AimedStep => any("full-stop", { after, lasts: lasts("session", 0.05, 1) });
const die = (after: AimedStep["after"]): AimedStep => any("power-loss", { after, lasts: lasts("session", 0.05, 1) });
const noCoordinator = any("coordinator-quorum", { after: EARLY, lasts: lasts("session", 0.5, 3) });
const noLog = any("log-down", { after: EARLY, lasts: lasts("session", 0.5, 3) });
const oneDies = any("kill", { after: EARLY, lasts: lasts("session", 0.05, 2) });
const pause = (target: AimedStep["target"], from: number): AimedStep => ({
  act: "stop",
  target,
  after: lasts("takeover", from, from + 0.2),
  lasts: lasts("takeover", 1, 1.4),
});

/** The brokers lose power and their newest records. New records get the lost offsets again. */
export const LOSES_ITS_END = "the log loses its end";

function whileWorkWaits(...steps: readonly AimedStep[]): AimedPhase {
  const work = [
    any("backlog"),
    any("slow-handlers", { lasts: lasts("takeover", 0.5, 3) }),
    any("failing-handlers", { lasts: lasts("lease", 0.5, 4) }),
  ];
  return { moment: null, steps: [...work, ...steps] };
}

export const OUTAGES: ReadonlyMap<string, AimedPhase> = new Map(
  Object.entries({
    "all stop": whileWorkWaits(stop(EARLY)),
    "all die": whileWorkWaits(die(EARLY)),
    "all stop without the coordinator": whileWorkWaits(noCoordinator, stop(THEN)),
    "all die without the coordinator": whileWorkWaits(noCoordinator, die(THEN)),
    "all stop without the log": whileWorkWaits(noLog, stop(THEN)),
    "all die without the log": whileWorkWaits(noLog, die(THEN)),
    "one dies, the others stop": whileWorkWaits(oneDies, stop(THEN)),
    "all stop, and die before they are done": whileWorkWaits(stop(EARLY), die(THEN)),
    "all die, and again when they are back": whileWorkWaits(die(EARLY), die(lasts("quarantine", 0.5, 2))),
    "one dies, the others stop without any service, and die": whileWorkWaits(
      oneDies,
      noCoordinator,
      noLog,
      stop(THEN),
      die(AFTERWARDS),
    ),
    [LOSES_ITS_END]: whileWorkWaits(
      any("log-flush", { after: EARLY }),
      any("truncation", { after: THEN }),
      any("backlog", { after: AFTERWARDS }),
    ),
    [`${LOSES_ITS_END}, and all die`]: whileWorkWaits(
      any("log-flush", { after: EARLY }),
      die(THEN),
      any("truncation", { after: AFTERWARDS }),
      any("backlog", { after: AFTERWARDS }),
    ),
    "all die, and the journal loses its end": whileWorkWaits(
      die(THEN),
      any("journal-loss", { after: AFTERWARDS }),
      any("backlog", { after: AFTERWARDS }),
    ),
    "the next leader is behind in the journal": {
      moment: null,
      steps: [
        { act: "cut-log", target: "worker", lasts: lasts("takeover", 1.5, 2.5) },
        any("backlog", { after: 0 }),
        { act: "kill", target: "leader", after: lasts("takeover", 0.5, 0.9), lasts: lasts("session", 0.05, 1) },
        any("backlog", { after: lasts("takeover", 1, 1.2) }),
      ],
    },
    "a provider is down": {
      moment: null,
      steps: [any("nothing-succeeds", { lasts: lasts("takeover", 1, 3) }), any("backlog", { after: 0 })],
    },
    "one pauses again and again": whileWorkWaits(pause("worker", 0), pause("worker", 1.7), pause("worker", 3.4)),
    "one after the other pauses": whileWorkWaits(pause("leader", 0), pause("worker", 1), pause("other", 2)),
  }),
);
