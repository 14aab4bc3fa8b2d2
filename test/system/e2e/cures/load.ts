/**
 * The load under which the recovery procedures run: tasks with and without an id, delayed ones, retries and dead ones.
 */
import type { KafkaServer } from "../../../support/servers/kafka.ts";
import type { LiveCell } from "../harness/cell.ts";
import type { Load } from "../harness/topics.ts";
import { readRecords, writeRecords } from "../outside/copy-records.ts";

/** So few that the cell does not take the failures for an outage. */
export const DEAD = 10;
export const LOAD_OPTIONS = { retryInPlaceMs: 1_000 } as const;
const SOON_MS = 3_000;

export const isDelayed = (index: number): boolean => index % 7 === 0;
export const isRetried = (index: number): boolean => index % 23 === 0;

/** The tasks from `first` on die. Half of the delayed tasks are due soon, the others after `lateMs`. */
export function mixedLoad(lateMs: number, first = 0): Load {
  return (index) => {
    const named = index % 5 !== 0;
    if (index >= first && index < first + DEAD) return { named, failsForGood: true };
    if (isDelayed(index)) return { named, runAt: Date.now() + (index % 14 === 0 ? SOON_MS : lateMs) };
    return { named, ms: 20 + ((index * 37) % 200), throws: isRetried(index) ? 1 : 0 };
  };
}

/** Waits until there is no lag, and no task waits in `<topic>.later`. */
export async function atRest(cell: LiveCell): Promise<void> {
  let calm = 0;
  const isCalm = async (): Promise<boolean> => {
    const { lag } = await cell.progress();
    const counts = (await cell.statuses()).flatMap(({ waitingTasks }) => Object.values(waitingTasks));
    const later = (await Promise.all(cell.topics.map((topic) => cell.offsets(`${topic}.later`)))).flat();
    const isDue = later.some(({ partition, committed, logEnd }) => partition > 0 && (committed ?? 0) < logEnd);
    return lag === 0 && counts.length > 0 && counts.every((count) => count === 0) && !isDue;
  };
  // A task can be on its way between two of these places.
  await cell.waitFor("a cell at rest", async () => (calm = (await isCalm()) ? calm + 1 : 0) >= 5, 90_000);
}

/** Repairs the handlers, and redrives each dead letter twice. */
export async function sendDeadBack(cell: LiveCell, from: KafkaServer = cell.servers.kafka): Promise<void> {
  const { topic } = cell;
  const deadLetters = await readRecords(from, `${topic}.dead`);
  cell.fixHandlers();
  await writeRecords(cell.servers.kafka, topic, [...deadLetters, ...deadLetters], false);
}
