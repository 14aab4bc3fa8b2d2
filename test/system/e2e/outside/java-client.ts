import { join } from "node:path";
import { javaCommand } from "../../../support/servers/java.ts";
import { type ChildProcess, startProcess } from "../../../support/servers/processes.ts";

const LOGGING = ["-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-Dlog4j2.level=ERROR"];

export interface SeenRecord {
  readonly partition: number;
  readonly offset: number;
  readonly id: string;
}

/** Starts `<name>.java` of this folder. */
export async function startJavaProgram(name: string, args: readonly string[]): Promise<ChildProcess> {
  const source = join(import.meta.dir, `${name}.java`);
  return startProcess(name, [...(await javaCommand({ heapMb: 256 })), ...LOGGING, source, ...args]);
}

/** Returns what the program printed. */
export async function runJava(name: string, args: readonly string[]): Promise<string> {
  const child = await startJavaProgram(name, args);
  const code = await child.exited;
  if (code !== 0) {
    const hint = child.output().includes("main class") ? " (it needs a JDK: a JRE cannot run a source file)" : "";
    throw new Error(`${name} ended with ${code}${hint}:\n${child.output()}`);
  }
  return child.output();
}

export async function javaClient(brokers: string, ...steps: readonly string[][]): Promise<readonly SeenRecord[]> {
  return (await runJava("JavaClient", [brokers, ...steps.flat()])).split("\n").flatMap((line) => {
    const found = /^(\d+) (\d+) (\S+)$/.exec(line);
    return found === null ? [] : [{ partition: Number(found[1]), offset: Number(found[2]), id: found[3] ?? "" }];
  });
}
