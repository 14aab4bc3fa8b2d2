/** A task log and a way to ZooKeeper for a command that dies after one of its writes. */
import type { Connection } from "../../src/backends/coordinator/zookeeper/connection-port.ts";
import { realMachine } from "../../src/backends/coordinator/zookeeper/connection.ts";
import type { Operation } from "../../src/backends/coordinator/zookeeper/requests.ts";
import type { TaskLog } from "../../src/backends/task-log/task-log.ts";
import { VouchError } from "../../src/util/errors.ts";

type Method = (...values: unknown[]) => unknown;

/** Like `target`, but `replace` can put another function in the place of each method. */
function intercepted<T extends object>(target: T, replace: (name: string, call: Method) => Method): T {
  return new Proxy(target, {
    get(_, name) {
      const value: unknown = target[name as keyof T];
      return typeof value === "function" ? replace(String(name), value.bind(target) as Method) : value;
    },
  });
}

/** The command dies when its write number `last` has taken effect: it gets no response, and writes nothing more. */
export function serversDyingAfter(last: number, log: TaskLog) {
  let writes = 0;
  const write = async (send: () => unknown): Promise<unknown> => {
    const result = writes < last ? await send() : null;
    if (++writes >= last) throw new VouchError("closed", "killed");
    return result;
  };
  const connect = (connection: Connection): Connection =>
    intercepted(connection, (name, call) => (...values) => {
      const isProbe = name === "multi" && (values[0] as Operation[]).every(({ type }) => type === "check");
      return ["create", "setData", "multi"].includes(name) && !isProbe ? write(() => call(...values)) : call(...values);
    });
  const taskLog: Pick<TaskLog, "admin" | "journal"> = {
    admin: () =>
      intercepted(log.admin(), (name, call) =>
        name === "createTopic" ? (...values) => write(() => call(...values)) : call,
      ),
    journal: (...names) =>
      intercepted(log.journal(...names), (name, call) => {
        if (name !== "append") return call;
        // Kafka can store only the first records of an append.
        return async (records) => {
          let end: unknown;
          for (const record of records as Uint8Array[]) end = await write(() => call([record]));
          return end;
        };
      }),
  };
  const machine: typeof realMachine = {
    ...realMachine,
    connect: (...values) => connect(realMachine.connect(...values)),
  };
  return { taskLog, machine };
}
