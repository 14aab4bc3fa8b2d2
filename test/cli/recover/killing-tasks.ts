/** Kills the command that loads it, once that has printed its plan and then sent `REQUESTS` requests to its servers. */
import { Socket } from "node:net";

let left = Infinity;
const print = process.stdout.write.bind(process.stdout);
process.stdout.write = ((text: string) => {
  left = Math.min(left, Number(process.env["REQUESTS"]));
  if (/^(Done|Nothing)/.test(text)) left = Infinity;
  return print(text);
}) as typeof print;
const write = Reflect.get(Socket.prototype, "write");
Socket.prototype.write = function (this: Socket, ...values: Parameters<typeof write>) {
  if (this.remotePort !== undefined && left-- === 0) process.kill(process.pid, "SIGKILL");
  return write.apply(this, values);
} as typeof write;

export default process.env["TOPICS"]!.split(",").map((topic) => ({
  topic,
  onUnknown: "park",
  onError: "retry",
  execute() {},
}));
