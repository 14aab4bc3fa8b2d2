import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { FencingToken, type Task, type TaskContext, type TaskDefinition } from "../../../src/definitions.ts";
import type { InternalContext } from "../../../src/tasks/definition/define.ts";
import { createTestContext } from "../../../src/sdk/testing/index.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { TaskMaker } from "../../../src/tasks/decoding/task-maker.ts";

export const SILENT = { info() {}, warn() {}, error() {} };

export interface Given extends Partial<InternalContext> {
  readonly id?: string;
  readonly value?: string | Buffer;
}

/** The arguments that a node would give. */
export function callOf(
  exported: TaskDefinition,
  { id = "t-1", value = "{}", ...more }: Given = {},
): [Task<unknown>, TaskContext] {
  const headers = { "task-id": Buffer.from(id) };
  const record = { offset: 7, key: null, value: Buffer.from(value), headers, timestampMs: 1_234 };
  const task = new TaskMaker(resolveTasks([{ name: "test", exported }])[0]!, 2, "x").make(record) as Task<unknown>;
  return [task, createTestContext({ token: new FencingToken(3, 17), ...more })];
}

/** Returns what the handler throws, or null. */
export function run(tasks: TaskDefinition, given?: Given): Promise<Error | null> {
  return Promise.resolve(tasks.execute(...callOf(tasks, given))).then(
    () => null,
    (error) => error,
  );
}

export function ask(tasks: TaskDefinition, given?: Given): Promise<string> {
  return Promise.resolve(tasks.check!(...callOf(tasks, given))).catch(String);
}

/** A POST without the header `Vouch-Run`. */
export function postByHand(url: string, secret: string): Promise<Response> {
  const headers = {
    authorization: `Bearer ${secret}`,
    "idempotency-key": "orders/t-1",
    "vouch-fencing-token": String(new FencingToken(3, 16)),
  };
  return fetch(url, { method: "POST", headers, body: "{}" });
}

export async function listen(server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return (server.address() as AddressInfo).port;
}

/** An address whose new connections lead to the server of `target()`. With null, they are never answered. */
export async function movableAddress(postgresUrl: string, target: () => string | null) {
  const sockets: Socket[] = [];
  const server = createServer({ noDelay: true }, (near) => {
    sockets.push(near.on("error", () => undefined));
    const url = target();
    if (url === null) return;
    const far = connect({ host: "127.0.0.1", port: Number(new URL(url).port), noDelay: true });
    const end = (): void => {
      near.destroy();
      far.destroy();
    };
    for (const socket of [near, far]) socket.on("error", end).on("close", end);
    near.pipe(far).pipe(near);
  });
  const url = postgresUrl.replace(/:\d+/, `:${await listen(server)}`);
  const close = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  return { url, [Symbol.dispose]: close };
}

/** A relay to PostgreSQL that breaks the connection in place of every `nth` answer to COMMIT. */
export async function cuttingRelay(postgresUrl: string, nth: number) {
  let commits = 0;
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: "127.0.0.1", port: Number(new URL(postgresUrl).port), noDelay: true });
    const end = (): void => {
      near.destroy();
      far.destroy();
    };
    for (const socket of [near, far]) socket.on("error", end).on("close", end);
    near.pipe(far);
    far.on("data", (bytes) => (bytes.includes("COMMIT\0") && ++commits % nth === 0 ? end() : near.write(bytes)));
  });
  const url = postgresUrl.replace(/:\d+/, `:${await listen(server)}`);
  return { url, cuts: () => Math.floor(commits / nth), [Symbol.dispose]: () => void server.close() };
}
