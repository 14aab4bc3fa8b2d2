import { LINGERS, readSetting, testTasks } from "./tasks.ts";

if (process.env[LINGERS] !== undefined) {
  setInterval(() => undefined, 1_000);
  process.on("SIGTERM", () => process.exit(0));
}

export default testTasks(readSetting());
