/** The run writes and reads with Kafka's Java client, so that no fault of Vouch's client can hide itself. */
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { serverJars } from "../../support/servers/jars.ts";

export interface KafkaRecord {
  readonly topic: string;
  readonly partition: number;
  readonly key?: string | undefined;
  readonly value: string;
  readonly headers: Readonly<Record<string, string>>;
}

export interface Transaction {
  readonly commit: boolean;
  readonly records: readonly KafkaRecord[];
}

export type KafkaClient = Awaited<ReturnType<typeof startKafkaClient>>;

/** KafkaClient.java describes the methods. */
export async function startKafkaClient(brokers: string, logFile: string) {
  const flags = ["-Xmx192m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dlog4j2.level=OFF"];
  const source = join(import.meta.dir, "KafkaClient.java");
  const java = Bun.spawn(["java", ...flags, "-cp", `${await serverJars()}/*`, source, brokers], {
    stdin: "pipe",
    stderr: Bun.file(logFile),
  });
  const waiting = new Map<number, PromiseWithResolvers<unknown>>();
  createInterface(Readable.from(java.stdout)).on("line", (line) => {
    const { id, result, error } = JSON.parse(line) as { id: number; result?: unknown; error?: string };
    if (error === undefined) waiting.get(id)!.resolve(result);
    else waiting.get(id)!.reject(new Error(error));
    waiting.delete(id);
  });
  const ended = new Error(`the Java client has ended: see ${logFile}`);
  void java.exited.then(() => waiting.forEach(({ reject }) => reject(ended)));

  let requests = 0;
  async function call<Result = void>(method: string, argument: unknown = null): Promise<Result> {
    if (java.killed) throw ended;
    const answer = Promise.withResolvers<unknown>();
    waiting.set(++requests, answer);
    void java.stdin.write(`${JSON.stringify({ id: requests, method, argument })}\n`);
    void java.stdin.flush();
    return (await answer.promise) as Result;
  }
  return {
    createTopics: (partitions: Readonly<Record<string, number>>) => call("createTopics", partitions),
    send: (records: readonly KafkaRecord[]) => call("send", records),
    transact: (transactions: readonly Transaction[]) => call("transact", transactions),
    read: (topics: readonly string[]) => call<KafkaRecord[]>("read", topics),
    moveLeaders: () => call("moveLeaders"),
    leaderOf: (topic: string) => call<number>("leaderOf", topic),
    underReplicated: () => call<number>("underReplicated"),
    lag: (group: string, topics: readonly string[]) => call<number>("lag", { group, topics }),
    [Symbol.dispose]: () => java.kill("SIGKILL"),
  };
}
