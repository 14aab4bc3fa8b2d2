/**
 * Refuses a start with all its violations at once: those of the options, of the files that they name, of the task
 * definitions, and a missing name. `vouch run`, `startNode` and `vouch doctor` all begin here, so they answer alike.
 *
 * Files and Kafka are looked at only if the start is refused anyway. Otherwise the node does that itself, with its
 * HTTP port open, and waits for Kafka as long as it takes.
 */
import { REFUSED } from "../../config/flags.ts";
import { type ConfigDraft, journalTopicOf } from "../../config/node-config.ts";
import type { DerivedConfig } from "../../config/relations.ts";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { ConfigurationError, TaskModuleError } from "../../util/errors.ts";
import { FileMonitor } from "../../util/files/file-monitor.ts";
import { answerWithin } from "../../util/waiting.ts";
import { refuseUnnamedCell } from "./cell-name.ts";
import { collisionViolations } from "./name-collisions.ts";
import { openTaskLog } from "./backends.ts";
import { FILE_FOLLOWERS } from "./node.ts";

/** How long a refusal waits for Kafka. Without an answer it says nothing about the name. */
const KAFKA_MS = 3_000;

/** After such a violation the options may name other brokers or another journal, or send a password without TLS. */
const MAY_CONCERN_KAFKA = /kafka|journal|no such option|--config|argument/i;

const ignore = (): void => undefined;

/**
 * @param spell rewrites the flags in the violations, for a caller whose options have other names
 * @throws TaskModuleError if only the definitions are at fault; otherwise ConfigurationError
 */
export async function preflight(
  { config, violations }: ConfigDraft,
  loadTasks: () => readonly TaskType[] | Promise<readonly TaskType[]>,
  spell: (violation: string) => string = String,
): Promise<readonly TaskType[]> {
  // An option without any value would cause further violations, which are none.
  if (Object.values(config).includes(REFUSED.value)) throw new ConfigurationError(violations.map(spell));
  let refusal: TaskModuleError | ConfigurationError | null = null;
  try {
    const tasks = await loadTasks();
    const collisions = collisionViolations(config, tasks);
    if (collisions.length > 0) throw new TaskModuleError(collisions);
    if (violations.length === 0) return tasks;
  } catch (error) {
    if (!(error instanceof TaskModuleError || error instanceof ConfigurationError)) throw error;
    refusal = error;
  }
  const mayAsk = config.isUnnamed === true && !violations.some((text) => MAY_CONCERN_KAFKA.test(text));
  const ofName = mayAsk ? await askForName(config, KAFKA_MS) : [];
  const own = [...violations, ...fileViolations(config), ...(ofName ?? [])].map(spell);
  throw own.length === 0 ? refusal : new ConfigurationError([...own, ...(refusal?.violations ?? [])]);
}

function fileViolations(config: DerivedConfig): readonly string[] {
  return FILE_FOLLOWERS.flatMap((follow) => {
    try {
      follow(config, new FileMonitor(ignore), ignore);
      return [];
    } catch (error) {
      if (error instanceof ConfigurationError) return error.violations;
      throw error;
    }
  });
}

/** Returns the violation of a new cell without a name, none for a cell that has run, and null if Kafka does not say. */
export async function askForName(config: DerivedConfig, timeoutMs: number): Promise<readonly string[] | null> {
  await using stack = new AsyncDisposableStack();
  try {
    const taskLog = stack.adopt(openTaskLog(config, "preflight", ignore), (opened) => opened.close());
    const asked = refuseUnnamedCell(taskLog.admin(), journalTopicOf(config));
    return await answerWithin(
      asked.then(() => [], violationsOrNull),
      timeoutMs,
    );
  } catch {
    return null;
  }
}

function violationsOrNull(error: unknown): readonly string[] | null {
  return error instanceof ConfigurationError ? error.violations : null;
}
