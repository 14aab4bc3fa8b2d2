import { EffectWriter } from "../../src/cli/demo/effect-record.ts";
import { defineTasks } from "../../src/api/define.ts";
import { readSetting } from "../support/cluster-tasks.ts";

const setting = readSetting();
const writer = new EffectWriter(setting.record);

const typeOf = (topic: string) =>
  defineTasks({
    topic,
    onUnknown: "park",
    async execute(task, { token }) {
      const taskId = `${task.topic}/${task.id}`;
      const line = { taskId, node: setting.node, pid: process.pid, token: token.toString() };
      writer.append({ ...line, kind: "start" });
      if (task.topic !== topic) throw new Error(`a task of ${task.topic} came to the handler of ${topic}`);
      await Bun.sleep(1);
      writer.append({ ...line, kind: "effect" });
    },
  });

export default [typeOf(setting.topic), typeOf(`${setting.topic}.other`)];
