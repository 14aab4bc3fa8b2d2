/**
 * `vouch produce`: writes tasks directly to a topic of Kafka or of the embedded log, and creates the topic if it is
 * missing. No node is needed. `input.ts` reads the tasks, and `send.ts` writes them.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { kafkaOptions, kafkaViolations } from "../../config/kafka-options.ts";
import type { Loaded } from "../../config/load.ts";
import { bound, offByDefault, option, switchFlag, valueFlag } from "../../config/option.ts";
import { nodeOptions } from "../../config/option-table.ts";
import { futureMoment, integer, parseFutureMoment, type OptionType, text } from "../../config/option-types.ts";
import { ConfigurationError } from "../../util/errors.ts";
import {
  DEFAULT_PARTITIONS,
  toHeaderList,
  TOPIC_NAME,
  type OutgoingRecord,
  type TaskLog,
} from "../../backends/task-log/task-log.ts";
import { RUN_AT } from "../../tasks/records/headers.ts";
import { withUrgency } from "../../tasks/sending/task-fields.ts";
import type { CommandContext, Command } from "../command.ts";
import { ExitCode } from "../../util/exit-code.ts";
import { IMAGE_DATA_DIR, openTaskLog, warnOfUnusedDataDir } from "../../node/lifecycle/backends.ts";
import { inputName, readTasks } from "./input.ts";
import { send } from "./send.ts";
import { generatedTasks } from "./task-object.ts";
import { closing } from "../../util/closing.ts";

const GROUP = "Tasks";

/** A larger value gets a warning. With default settings, neither Kafka nor the embedded log refuses a smaller one. */
const LARGE_BYTES = 1_000_000;

const encodingName: OptionType<string> = {
  placeholder: "NAME",
  parse(raw) {
    try {
      return { ok: true, value: new TextDecoder(String(raw) as "utf-8").encoding };
    } catch {
      return { ok: false, expected: "an encoding such as windows-1252" };
    }
  },
};

const fieldName = text("FIELD", /./, "the name of a field or column");

const options = {
  id: valueFlag(
    GROUP,
    fieldName,
    "for CSV and plain objects: the field with the task id; the whole row is the payload",
  ),
  key: valueFlag(GROUP, fieldName, "with --id: the field with the record's key, which order and perKey go by"),
  numbers: valueFlag(
    GROUP,
    text("FIELD,…", /./, "the names of columns"),
    "the columns of CSV that are sent as numbers; the others are strings",
  ),
  encoding: option({
    type: encodingName,
    default: "utf-8",
    group: GROUP,
    description: "of an input that is not UTF-8 or UTF-16, such as windows-1252",
    flagOnly: true,
  }),
  count: option({
    type: integer(0),
    default: 0,
    defaultText: "none: read the input",
    unit: "tasks",
    group: GROUP,
    description: "generate this many tasks instead of reading them",
  }),
  idPrefix: option({
    type: text("TEXT", /^\S{0,100}$/, "up to 100 characters without spaces"),
    default: "task-",
    group: GROUP,
    description: "generated tasks carry this and their number as task id",
  }),
  at: option({
    type: futureMoment,
    default: "now",
    group: GROUP,
    description: "when the tasks may run; for example 15m (from now) or 2026-12-24T06:00 (UTC)",
  }),
  urgent: switchFlag(GROUP, "the tasks start before those that wait"),
  partitions: option({
    type: integer(1, 10_000),
    default: DEFAULT_PARTITIONS,
    group: GROUP,
    description: "partitions of the topic, if it must be created",
  }),
  batch: bound(GROUP, "tasks", 500, "tasks in one request to the log", 10_000),
  json: offByDefault(GROUP, "end standard output with one JSON object"),
  dataDir: nodeOptions.dataDir,
  ...kafkaOptions,
};

export const produceCommand: Command = {
  name: "produce",
  summary: "writes tasks to a topic",
  details:
    'It reads JSON objects, one after the other or in an array: {"value" (JSON), "text" or "base64", "id"?, "key"?, "runAt"?, "urgent"?, "headers"?, "partition"?}. With --id, it reads CSV or any objects.',
  positionals: ["<topic>", "[file, or - for standard input]"],
  options,
  mainOptions: ["id", "key", "numbers", "at", "count", "partitions", "kafkaBrokers", "dataDir", "json"],
  run: produce,
};

async function produce(context: CommandContext): Promise<ExitCode> {
  const { environment, warn } = context;
  const loaded = context.load(options);
  const { values, given, positionals } = loaded;
  const [topic = "", file] = positionals;
  const violations = [...loaded.violations, ...kafkaViolations(values, given)];
  if (topic !== "" && !TOPIC_NAME.test(topic)) {
    violations.push(`<topic>: expected 1 to 249 letters, digits, ".", "_" or "-", got ${JSON.stringify(topic)}`);
  }
  if (!given.has("kafkaBrokers") && values.dataDir === "") {
    violations.push("no log to write to: expected --kafka-brokers or, for the embedded log, --data-dir; got neither");
  }
  const brokers = values.kafkaBrokers.join(",");
  const kafka = `--kafka-brokers (KAFKA_BROKERS) ${brokers}`;
  if (brokers !== "" && values.dataDir !== "" && !meansKafka(loaded, environment))
    violations.push(`two logs to write to: expected one, got --data-dir ${values.dataDir} and ${kafka}`);
  if (given.has("count") && file !== undefined) violations.push(`--count and ${file}: expected one of them, got both`);
  if (given.has("count") && given.has("id"))
    violations.push("--count and --id: expected one of them, got both; did you mean --id-prefix?");
  if (given.has("key") && !given.has("id"))
    violations.push('--key: expected --id too, got none; a task object has its key in "key"');
  // Look for the file before the topic is created. Otherwise a wrong path would leave an empty topic behind.
  if (file !== undefined && file !== "-" && !existsSync(file)) violations.push(`${file}: no such file`);
  if (violations.length > 0) throw new ConfigurationError(violations);

  if (given.has("idPrefix") && !given.has("count")) warn("--id-prefix is not used, because --count is not given");
  const where = brokers === "" ? `the embedded log in ${resolve(values.dataDir)}` : `Kafka ${brokers}`;
  const startedAt = performance.now();
  if (brokers !== "") warnOfUnusedDataDir(values.dataDir, `--kafka-brokers (KAFKA_BROKERS) ${brokers}`, warn);
  await using log = closing(openTaskLog(values, "produce", warn));
  const partitions = await ensureTopic(log, topic, values.partitions);
  const runAt = given.has("at") ? new Date(parseFutureMoment(values.at, Date.now())!).toISOString() : "";
  const check = (task: OutgoingRecord, line: number): string => {
    const bytes = Buffer.byteLength(task.value ?? "");
    if (bytes > LARGE_BYTES)
      warn(`${inputName(file ?? "-")}, line ${line}: a value of ${bytes} bytes may be too large for the log`);
    return runAt !== "" && hasRunAt(task)
      ? `--at and the header ${RUN_AT}: expected one of them, got both ("runAt" sets that header)`
      : "";
  };
  const numbers = values.numbers.split(",").flatMap((name) => name.trim() || []);
  const input = {
    idField: values.id,
    keyField: values.key,
    encoding: values.encoding,
    numbers,
    partitions,
    check,
    warn,
  };
  const source = given.has("count") ? generatedTasks(values.count, values.idPrefix) : readTasks(file ?? "-", input);
  const timed = runAt === "" ? source : withRunAt(source, runAt);
  const tasks = values.urgent ? asUrgent(timed) : timed;
  const produced = await send(log, tasks, { topic, where, batch: values.batch, warn });
  const seconds = Number(((performance.now() - startedAt) / 1_000).toFixed(3));
  warn(`${produced} task(s) written to ${topic} in ${seconds} s (${where})${runAt === "" ? "" : `, due at ${runAt}`}`);
  if (values.json) context.out(`${JSON.stringify({ topic, produced, seconds })}\n`);
  return ExitCode.done;
}

/**
 * Decides whether Kafka is clearly meant although a data folder is set too. That is so if only the brokers come from a
 * flag, if the folder is just the container image's default, or if both come from the settings of a node (one config
 * file, or an environment that also names a coordinator), since that node would use Kafka.
 */
function meansKafka({ values, origins }: Loaded<typeof options>, environment: CommandContext["environment"]): boolean {
  const folder = origins.get("dataDir");
  const brokers = origins.get("kafkaBrokers");
  if (folder === "flag") return false;
  if (brokers === "flag" || values.dataDir === IMAGE_DATA_DIR) return true;
  const coordinator = ["VOUCH_COORDINATOR", "VOUCH_ZOOKEEPER_CONNECT", "ZOOKEEPER_CONNECT"];
  return folder === brokers && (folder === "file" || coordinator.some((name) => environment[name]));
}

async function ensureTopic(log: TaskLog, topic: string, wanted: number): Promise<number> {
  await using admin = closing(log.admin());
  const found = await admin.describeTopic(topic);
  if (found === null) await admin.createTopic(topic, wanted);
  return found?.partitions ?? wanted;
}

async function* withRunAt(source: AsyncIterable<OutgoingRecord>, runAt: string): AsyncIterable<OutgoingRecord> {
  for await (const task of source) yield { ...task, headers: [...toHeaderList(task.headers), [RUN_AT, runAt]] };
}

async function* asUrgent(source: AsyncIterable<OutgoingRecord>): AsyncIterable<OutgoingRecord> {
  for await (const task of source) yield { ...task, headers: withUrgency(toHeaderList(task.headers), true) };
}

function hasRunAt({ headers }: OutgoingRecord): boolean {
  return toHeaderList(headers).some(([name]) => name.toLowerCase() === RUN_AT);
}
