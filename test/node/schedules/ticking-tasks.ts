/** The task module of on-kafka.long.test.ts. */
import { appendFileSync, existsSync, rmSync } from "node:fs";
import { defineTasks, FailedForGood } from "../../../src/definitions.ts";
import { toHeaderList } from "../../../src/backends/task-log/task-log.ts";
import { KafkaProducer } from "../../../src/backends/task-log/kafka/producer.ts";
import { readSetting } from "../../system/e2e/harness/tasks.ts";

const { folder, topics } = readSetting();

function takes(file: string): boolean {
  const exists = existsSync(`${folder}/${file}`);
  if (exists) rmSync(`${folder}/${file}`);
  return exists;
}

// No signal from outside would hit the moment between Kafka's response and the write to ZooKeeper.
const send = Reflect.get(KafkaProducer.prototype, "send");
KafkaProducer.prototype.send = async function (topic, records) {
  await send.call(this, topic, records);
  const isTick =
    records[0]?.partition === 0 && toHeaderList(records[0].headers).some(([name]) => name === "vouch-schedule");
  if (isTick && takes("die")) process.kill(process.pid, "SIGKILL");
};

export default defineTasks({
  topic: topics[0]!,
  onUnknown: "park",
  order: "key",
  retry: { attempts: 5, delaysMs: [200] },
  schedules: { often: { cron: "*/2 * * * * *", key: "ticks" } },
  check: ({ id }) => (existsSync(`${folder}/done-${id}`) ? "executed" : "not-executed"),
  async execute({ id, header, partition }) {
    if (id === "keyed") appendFileSync(`${folder}/keyed`, String(partition));
    if (header("vouch-schedule") === null) return;
    if (takes("fail")) throw new FailedForGood("no data");
    appendFileSync(`${folder}/done-${id}`, `${partition}\n`);
  },
});
