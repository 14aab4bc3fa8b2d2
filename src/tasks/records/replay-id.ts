/**
 * The task id of a replay (J17). To the cell, a replay is a task of its own, so the first id stays executed.
 *
 * The id follows from the run that is repeated, so two commands that overlap ask for the same task. It also says which
 * effect is meant, so every row of the journal shows that:
 *
 * | `vouch replay` of       | gives                            | whose reference ends in |
 * | `pay-7`                 | `pay-7~vouch-replay-1`           | `pay-7`                 |
 * | `pay-7~vouch-replay-1`  | `pay-7~vouch-replay-2`           | `pay-7`                 |
 * | either, with `--again`  | `pay-7~vouch-again-1`            | `pay-7~vouch-again-1`   |
 * | `pay-7~vouch-again-1`   | `pay-7~vouch-again-1-replay-1`   | `pay-7~vouch-again-1`   |
 *
 * Stored tasks have these ids, so never change the form.
 */

export interface ReplayName {
  /** The id of the task that its producer sent. */
  readonly firstId: string;
  /** How often the effect was asked for again. */
  readonly agains: number;
  /** How many plain replays that effect has had. */
  readonly replays: number;
}

const MARK = "~vouch";
const SUFFIX = /^~vouch(?=-)(?:-again-([1-9]\d{0,5}))?(?:-replay-([1-9]\d{0,5}))?$/;

/** Any other id than that of a replay is its own `firstId`. */
export function parseReplayId(id: string): ReplayName {
  const at = id.lastIndexOf(MARK);
  const match = at > 0 ? SUFFIX.exec(id.slice(at)) : null;
  if (match === null) return { firstId: id, agains: 0, replays: 0 };
  return { firstId: id.slice(0, at), agains: Number(match[1] ?? 0), replays: Number(match[2] ?? 0) };
}

export function formatReplayId({ firstId, agains, replays }: ReplayName): string {
  const suffix = (agains > 0 ? `-again-${agains}` : "") + (replays > 0 ? `-replay-${replays}` : "");
  return suffix === "" ? firstId : firstId + MARK + suffix;
}

export function isReplayId(id: string): boolean {
  return id.includes(MARK) && parseReplayId(id).firstId !== id;
}

/** Returns the id of the replay of `id`, which can be a replay itself. */
export function nextReplayId(id: string, again: boolean): string {
  const { firstId, agains, replays } = parseReplayId(id);
  return formatReplayId(
    again ? { firstId, agains: agains + 1, replays: 0 } : { firstId, agains, replays: replays + 1 },
  );
}

/** Returns both ids that a replay of `id` can have. */
export function nextReplayIds(id: string): string[] {
  return [nextReplayId(id, false), nextReplayId(id, true)];
}

/** Returns the id in the task's reference. A plain replay has that of the run that it repeats. */
export function effectIdOf(id: string): string {
  return formatReplayId({ ...parseReplayId(id), replays: 0 });
}

/** Returns the ids in the references of the task's effects before this one. Only `--again` has any. */
export function earlierEffectIds(id: string): string[] {
  const { firstId, agains } = parseReplayId(id);
  return Array.from({ length: agains }, (_, each) => formatReplayId({ firstId, agains: each, replays: 0 }));
}

/** Changes only the first id, so that a replay stays recognisable when that is hashed. */
export function mapFirstId(id: string, change: (firstId: string) => string): string {
  const name = parseReplayId(id);
  return formatReplayId({ ...name, firstId: change(name.firstId) });
}
