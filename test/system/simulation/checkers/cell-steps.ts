/**
 * I40 and I41: with Kafka as the coordinator, no server refuses a stale write or ends a session. The nodes do both, and
 * these checkers compare that with when each step was really sent and stored.
 */
import type { CellStep, Observer, World } from "../observer.ts";
import { DRIFT, ROUNDING_MS, violated } from "./checker.ts";

function onEachStep(world: World, judge: (step: CellStep) => void): Observer {
  let read = 0;
  return {
    worldOnly: true,
    afterEvent() {
      while (read < world.cellSteps.length) judge(world.cellSteps[read++]!);
    },
  };
}

/** I40: a step that is stored twice, or after a newer step of its process, does not count. */
export function staleStepsAreVoid(world: World): Observer {
  const newest = new Map<number, number>();
  return onEachStep(world, ({ at, pid, number, counts }) => {
    if (!counts) return;
    const known = newest.get(pid) ?? 0;
    if (number <= known) violated("I40", `step ${number} of process ${pid} counts at ${at}, after its step ${known}`);
    newest.set(pid, number);
  });
}

/**
 * I41: from when the last step of a session was stored, its node relies on it for at most two thirds of its time, and
 * the other nodes wait for all of its time.
 */
export function sessionsOutlastTheirUse(world: World): Observer {
  const { sessionMs } = world.settings.timing;
  const storedAt = new Map<number, number>();
  return {
    ...onEachStep(world, ({ at, pid, counts, expires }) => {
      if (counts) storedAt.set(pid, at);
      if (expires === null) return;
      const silentMs = at - storedAt.get(expires)!;
      if (silentMs * (1 + DRIFT) < sessionMs)
        violated("I41", `the session of process ${expires} expires at ${at}, ${silentMs} ms after its last step`);
    }),
    quietSteps: ["coordinator-deadline"],
    onStep({ name, process }, event, _effects, now) {
      const since = storedAt.get(process.pid);
      if (event.type !== "coordinator-deadline" || since === undefined || event.at <= now) return;
      const reliedMs = (world.now - since) * process.drift + event.at - now;
      if (reliedMs > (sessionMs * 2) / 3 + ROUNDING_MS)
        violated("I41", `${name} relies on its session for ${reliedMs} ms from its last step, stored at ${since}`);
    },
  };
}
