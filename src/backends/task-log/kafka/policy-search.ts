/**
 * Finds the settings nearest to the wanted ones that a cluster's topic policy accepts, for `durable-topics.ts`.
 *
 * A policy is the operator's own Java class. Its refusal need not name a setting or a limit, and it can demand some
 * settings while it forbids others. So the search never parses a refusal. It first finds any request that is accepted,
 * and then improves that request one setting at a time.
 *
 * Example: a policy allows 2 partitions and 90 days, and we want 4 and `retention.ms=-1`. A request without settings,
 * with the fewest partitions, is accepted. 4 and 3 partitions are refused. So are -1, 100 years and one year. 90 days
 * are accepted, and a millisecond more is not. All other settings are accepted as they are.
 *
 * Invariants: the cluster has accepted the result as a whole. `min.insync.replicas` is never set without a number of
 * replicas, because nobody could write to a topic that gets fewer.
 */
import { bisect } from "../../../util/bisect.ts";
import { describeError } from "../../../util/errors.ts";
import { SETTING } from "./topic-durability.ts";

/** These two are fields of the request. Without `PARTITIONS`, it asks for the fewest with which the topic works. */
export const REPLICAS = "replication.factor";
export const PARTITIONS = "partitions";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** The usual caps, the highest first. A policy can have a minimum too, so the search comes from above. */
const RETENTIONS_MS = [...[36_500, 365, 90, 30, 7, 1].map((days) => days * DAY_MS), HOUR_MS];
const RETENTIONS_BYTES = [2 ** 40, 2 ** 30, 2 ** 24];
/** For a policy that demands a limited retention. */
const MODEST = { ms: [7 * DAY_MS, DAY_MS], bytes: 2 ** 30 };

export interface Setting {
  readonly name: string;
  readonly value: string;
}

export interface RefusedTopic {
  /** Resolves to the cluster's refusal, or to null if it accepts these settings. Creates nothing. */
  readonly validate: (settings: readonly Setting[]) => Promise<unknown>;
  readonly settings: readonly Setting[];
  readonly refusal: unknown;
  readonly partitionsMin: number;
  /** A lower `max.message.bytes` is not worth setting: the cluster's default is as good. */
  readonly recordBytesFloor: number;
  /** By the setting's name: the value of a topic that does not set it, if that is known. -1: no limit. */
  readonly defaults: Readonly<Record<string, number | undefined>>;
}

/** Maps the `name=value` of a refused setting to an allowed lower setting, or to null if it must be left out. */
export type Substitutes = ReadonlyMap<string, Setting | null>;

export function formatSetting({ name, value }: Setting): string {
  return `${name}=${value}`;
}

export function numberIn(settings: readonly Setting[], name: string): number | null {
  const found = settings.find((each) => each.name === name);
  return found === undefined ? null : Number(found.value);
}

export function without(settings: readonly Setting[], ...names: readonly string[]): readonly Setting[] {
  return settings.filter(({ name }) => !names.includes(name));
}

export function substituted(settings: readonly Setting[], substitutes: Substitutes): readonly Setting[] {
  const left = settings.flatMap((each) =>
    substitutes.has(formatSetting(each)) ? (substitutes.get(formatSetting(each)) ?? []) : each,
  );
  return isWritable(left) ? left : without(left, SETTING.minInSync);
}

/**
 * @param known the substitutes of earlier topics, which often spare the search
 * @throws the first refusal, if no settings help
 */
export async function searchSubstitutes(topic: RefusedTopic, known: Substitutes): Promise<Substitutes> {
  if (known.size > 0 && (await areBest(topic, substituted(topic.settings, known)))) return known;
  let allowed = await findAllowedRequest(topic);
  const found = new Map(known);
  // Compaction comes first, because a policy can forbid it together with a retention, which matters less.
  const cleanup = topic.settings.filter(({ name }) => name === SETTING.cleanupPolicy);
  for (const wanted of [...cleanup, ...without(topic.settings, SETTING.cleanupPolicy)]) {
    if (!isWritable([...allowed, wanted])) continue; // not refused: another topic may get it, with its replicas
    allowed = await improve(topic, allowed, wanted);
    const got = allowed.find(({ name }) => name === wanted.name) ?? null;
    if (got?.value === wanted.value) found.delete(formatSetting(wanted));
    else found.set(formatSetting(wanted), got);
  }
  return found;
}

/** A cap can depend on the topic's name, so another topic's retention counts only if this one cannot have more. */
async function areBest(topic: RefusedTopic, settings: readonly Setting[]): Promise<boolean> {
  const retentionMs = numberIn(settings, SETTING.retentionMs);
  if (retentionMs === null || !(await accepts(topic, settings))) return false;
  return retentionMs < 0 || !(await accepts(topic, withValue(settings, SETTING.retentionMs, retentionMs + 1)));
}

/** Returns `allowed` with the wanted setting, or with the best that is accepted in its place. */
async function improve(topic: RefusedTopic, allowed: readonly Setting[], wanted: Setting): Promise<readonly Setting[]> {
  const { name, value } = wanted;
  const isAllowed = (other: number | string): Promise<boolean> => accepts(topic, withValue(allowed, name, other));
  if (allowed.includes(wanted) || (await isAllowed(value))) return withValue(allowed, name, value);
  const highest = await highestAllowed(guessesFor(name, topic), limitOf(Number(value)), isAllowed);
  if (highest === null) return allowed;
  const isDefaultHigher = limitOf(topic.defaults[name] ?? 0) > highest;
  if (isDefaultHigher && (await accepts(topic, without(allowed, name)))) return without(allowed, name);
  return withValue(allowed, name, highest);
}

/** Lower values to try, the highest first. A setting without any is left out if it is refused. */
function guessesFor(name: string, { partitionsMin, recordBytesFloor }: RefusedTopic): readonly number[] {
  const guesses: Readonly<Record<string, readonly number[]>> = {
    [PARTITIONS]: [partitionsMin],
    [SETTING.recordBytesMax]: [recordBytesFloor],
    [SETTING.retentionMs]: RETENTIONS_MS,
    [SETTING.retentionBytes]: RETENTIONS_BYTES,
  };
  return guesses[name] ?? [];
}

/** Searches by halving, between the first guess that is allowed and the value before it. Returns null if none is. */
async function highestAllowed(
  guesses: readonly number[],
  refused: number,
  isAllowed: (value: number) => Promise<boolean>,
): Promise<number | null> {
  const guess = guesses.find((each) => each < refused);
  if (guess === undefined) return null;
  if (!(await isAllowed(guess))) return highestAllowed(guesses, guess, isAllowed);
  if (refused === Infinity || !(await isAllowed(guess + 1))) return guess;
  return bisect(guess + 1, refused, isAllowed);
}

async function findAllowedRequest({ validate, settings, refusal }: RefusedTopic): Promise<readonly Setting[]> {
  const reasons = new Set([describeError(refusal)]);
  for (const { choice, distance } of listFirstRequests(settings)) {
    // If no single setting changes the response, the policy is about something else, such as the name.
    if (distance > 1 && reasons.size === 1) break;
    const answer = await validate(choice);
    if (answer === null) return choice;
    reasons.add(describeError(answer));
  }
  throw refusal;
}

interface FirstRequest {
  readonly choice: readonly Setting[];
  /** How many changes lie between it and either no settings or all. */
  readonly distance: number;
}

/**
 * The subsets of the settings, with a modest retention. A policy usually accepts the empty one, but it can also demand
 * settings. So the smallest and the largest come first.
 */
function listFirstRequests(wanted: readonly Setting[]): readonly FirstRequest[] {
  const bytes = Math.min(MODEST.bytes, limitOf(numberIn(wanted, SETTING.retentionBytes) ?? -1));
  const others = withValue(without(wanted, PARTITIONS, SETTING.retentionMs), SETTING.retentionBytes, bytes);
  const rated = (choice: readonly Setting[], changes: number): FirstRequest => ({
    choice,
    distance: changes + Math.min(choice.length, others.length + 1 - choice.length),
  });
  return others
    .reduce<Setting[][]>((found, setting) => [...found, ...found.map((subset) => [...subset, setting])], [[]])
    .filter(isWritable)
    .flatMap((subset) => [
      rated(subset, 0),
      ...MODEST.ms.map((ms, index) => rated(withValue(subset, SETTING.retentionMs, ms), index)),
    ])
    .concat({ choice: wanted.filter(({ name }) => name === PARTITIONS), distance: 1 }) // for a minimum of partitions
    .toSorted((a, b) => a.distance - b.distance);
}

async function accepts({ validate }: RefusedTopic, settings: readonly Setting[]): Promise<boolean> {
  return isWritable(settings) && (await validate(settings)) === null;
}

function isWritable(settings: readonly Setting[]): boolean {
  return numberIn(settings, REPLICAS) !== null || numberIn(settings, SETTING.minInSync) === null;
}

function withValue(settings: readonly Setting[], name: string, value: number | string): readonly Setting[] {
  return [...without(settings, name), { name, value: String(value) }];
}

function limitOf(value: number): number {
  return value < 0 ? Infinity : value;
}
