/**
 * Chooses the moments at which a rehearsal kills the handler: before, during and after the I/O calls of a complete run.
 */
import type { Moment, Step } from "./protocol.ts";

/** This share of the kills is kept for kills at plain times, which cover I/O that `watch-io.ts` cannot see. */
const TIMED_MIN_SHARE = 0.25;
const TIMED_MAX = 6;

/** Returns at most `most` moments. Those around calls that change something come first. */
export function chooseKillMoments(steps: readonly Step[], runMs: number, most: number): readonly Moment[] {
  const around = (wanted: (step: Step) => boolean): Moment[] =>
    steps.flatMap((each, step): Moment[] => {
      if (!wanted(each)) return [];
      const ms = each.end?.ms ?? 0;
      const during: Moment[] = ms > 0 ? [{ at: "during", step, afterMs: ms / 2 }] : [];
      return [{ at: "before", step }, ...during, { at: "after", step }];
    });
  const room = most - Math.floor(most * TIMED_MIN_SHARE);
  const writes = spread(
    around(({ kind }) => kind !== "other"),
    room,
  );
  const others = spread(
    around(({ kind }) => kind === "other"),
    room - writes.length,
  );
  const timed = Math.min(most - writes.length - others.length, steps.length === 0 ? most : TIMED_MAX);
  const times = Array.from({ length: timed }, (_, i): Moment => ({ at: "time", afterMs: (runMs * (i + 0.5)) / timed }));
  return [...writes, ...others, ...times];
}

/** Returns at most `most` items, evenly spaced. */
function spread<T>(all: readonly T[], most: number): readonly T[] {
  if (all.length <= most) return all;
  return Array.from({ length: most }, (_, i) => all[Math.ceil(((i + 1) * all.length) / most) - 1]!);
}

export function momentText(moment: Moment, steps: readonly Step[]): string {
  if (moment.at === "time") return `killed ${Math.round(moment.afterMs)} ms after its start`;
  return `killed ${moment.at === "during" ? "" : "right "}${moment.at} ${steps[moment.step]!.name}`;
}
