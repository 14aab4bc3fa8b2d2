/** `startNode`: a node that runs inside the user's own program. */
import { afterAll, expect, test } from "bun:test";
import {
  ConfigurationError,
  defineTasks,
  type NodeOptions,
  startNode,
  type StartNodeOptions,
} from "../../src/index.ts";
import { EmbeddedCell } from "../support/embedded-cell.ts";

const cell = await EmbeddedCell.open();
afterAll(() => cell[Symbol.asyncDispose]());

const work = defineTasks({ topic: "library", onUnknown: "park", onError: "retry", execute() {} });
const alone: NodeOptions = {
  dataDir: cell.path,
  cell: "l",
  singleNode: true,
  peerListen: "127.0.0.1:0",
  httpListen: "off",
};

test("startNode starts a node, and `await using` stops it", async () => {
  await cell.produce("payments", [{ value: '{"amount":1}' }, { value: '{"amount":2}' }]);
  const done = Promise.withResolvers<void>();
  const amounts: number[] = [];
  const tasks = defineTasks<{ amount: number }>({
    topic: "payments",
    onUnknown: "park",
    onError: "retry",
    execute(task) {
      amounts.push(task.payload.amount);
      if (amounts.length === 2) done.resolve();
    },
  });
  {
    await using node = await startNode({ ...alone, cell: "payments" }, tasks);
    await done.promise;
    expect(node.status()?.core.role).toBe("leader");
  }
  expect(amounts.toSorted((a, b) => a - b)).toEqual([1, 2]);
});

test("wrong options are reported together, by their names in code", async () => {
  const wrong = { concurrency: Number.NaN, leaseMs: "soon", lease: 3, peerListen: "nowhere" } as unknown as NodeOptions;
  const error = await startNode({ ...alone, ...wrong }, work).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(ConfigurationError);
  expect((error as ConfigurationError).violations).toEqual([
    expect.stringMatching(/^lease: no such option; did you mean leaseMs/),
    'peerListen: expected host:port with a port between 0 and 65535, got "nowhere"',
    "concurrency: expected a whole number between 1 and 100000, got NaN",
    expect.stringMatching(/^leaseMs: expected a whole number .*, got "soon"/),
  ]);
  const timing = await startNode({ ...alone, quarantineMarginMs: 1 }, work).catch((thrown: unknown) => String(thrown));
  expect(timing).toContain("quarantineMarginMs must be at least abortGraceMs");
});

test("the environment is read only if the caller passes it in, and options in code win over it", async () => {
  const environment = { VOUCH_CONCURRENCY: "many", VOUCH_CELL: "l" };
  const error = await startNode({ ...alone, environment }, work).catch((thrown: unknown) => String(thrown));
  expect(error).toContain('VOUCH_CONCURRENCY: expected a whole number between 1 and 100000, got "many"');
  await using node = await startNode({ ...alone, nodeId: "env", environment: { VOUCH_CELL: "other" } }, work);
  expect(node.status()?.cell).toBe("l");
});

test("an AbortSignal drains a running node and stops a starting one; the given logger gets every line", async () => {
  const lines: string[] = [];
  const take = (message: string, fields: unknown): void => void lines.push(`${message} ${JSON.stringify(fields)}`);
  const options: StartNodeOptions = { ...alone, nodeId: "logged", logger: { info: take, warn: take, error: take } };
  const stopping = new AbortController();
  const node = await startNode({ ...options, signal: stopping.signal }, work);
  expect(lines).toContainEqual(expect.stringMatching(/^registered .*"node":"logged"/));
  stopping.abort();
  expect(await node.ended).toMatchObject({ clean: true });
  const down = { kafkaBrokers: ["127.0.0.1:1"], zookeeper: "127.0.0.1:1" };
  const late = startNode({ ...options, ...down, dataDir: "", signal: AbortSignal.timeout(300) }, work);
  expect(await late.catch((thrown: unknown) => String(thrown))).toContain(
    "was stopped while it was starting; it waited: ",
  );
});

test("a handler can stop its node, which drains after the handler has ended", async () => {
  await cell.produce("last", [{ value: "1" }]);
  let runs = 0;
  const execute = async (): Promise<void> => {
    runs++;
    await node.stop();
  };
  const node = await startNode(
    { ...alone, nodeId: "last" },
    defineTasks({ topic: "last", onUnknown: "park", onError: "retry", execute }),
  );
  expect(await node.ended).toMatchObject({ clean: true, error: null });
  expect(runs).toBe(1);
});

test("startNode closes what its setup has opened: before stop() resolves, and when the start fails", async () => {
  const closed: number[] = [];
  let opened = 0;
  const tasks = defineTasks({
    ...work,
    setup: () => ++opened,
    close: (app: number) => Bun.sleep(5).then(() => closed.push(app)),
  });
  await using node = await startNode({ ...alone, nodeId: "app" }, tasks);
  expect(await startNode({ ...alone, peerListen: node.peerAddress }, tasks).catch(String)).toContain(
    "cannot be opened",
  );
  await node.stop();
  expect(closed).toEqual([2, 1]);
});
