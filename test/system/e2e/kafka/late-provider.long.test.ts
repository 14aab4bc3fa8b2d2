/**
 * The modules of the README and of getting-started pay through a provider that books 25 s late. Three nodes run them
 * with the command of docs/operate/deploying.md, on three brokers with Kafka's default settings.
 */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { NodeStatus } from "../../../../src/admin/api/node-status.ts";
import { createClient } from "../../../../src/sdk/client/index.ts";
import { blocks, ownCommands, section } from "../../../project/docs/markdown.ts";
import { ROOT } from "../../../support/cluster-node.ts";
import { VOUCH } from "../../../support/program.ts";
import { startKafkaCluster } from "../../../support/servers/kafka.ts";
import { freePorts, startProcess, temporaryFolder, waitUntil } from "../../../support/servers/processes.ts";

const WAIT_MS = 300_000;
const LATE_MS = 25_000;
const TOPICS = ["payments", "transfers"];
const NODES = [0, 1, 2];
/** The values of Kafka itself, for all that the test servers change about topics. */
const KAFKA_DEFAULTS = {
  "default.replication.factor": "1",
  "min.insync.replicas": "1",
  "num.partitions": "1",
  "auto.create.topics.enable": "true",
  "offsets.topic.num.partitions": "50",
  "offsets.topic.replication.factor": "3",
  "group.initial.rebalance.delay.ms": "3000",
  "group.min.session.timeout.ms": "6000",
  "broker.session.timeout.ms": "9000",
  "broker.heartbeat.interval.ms": "2000",
};

/** What is done to a payment between its first request and its booking. */
const ACTIONS = ["none", "duplicate", "reschedule", "command", "command-force", "client", "client-force"] as const;

/** How the provider treats the first request of a payment. It books each later request at once. */
interface Trouble {
  /** The 504 comes at once, or the request stays open until the booking is due. */
  readonly answer: "504" | "open";
  readonly lands: boolean;
}

interface Payment {
  readonly topic: string;
  readonly id: string;
  readonly trouble?: Trouble;
  readonly action?: (typeof ACTIONS)[number];
  readonly runAt?: number;
}

const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");
const page = read("docs/operate/deploying.md");
const commandOf = (name: string, text: string): string[] => ownCommands(text).find(([first]) => first === name)!;
const referenceOf = ({ topic, id }: Payment): string => `${topic}/${id}`;

/** Replaces the values of those flags that the command has. */
function withValues(command: readonly string[], values: Readonly<Record<string, string>>): string[] {
  return command.map((word, at) => values[command[at - 1] ?? ""] ?? word);
}

function replaced(text: string, changes: readonly (readonly [RegExp, string])[]): string {
  return changes.reduce((changed, [pattern, replacement]) => {
    expect(changed).toMatch(pattern);
    return changed.replace(pattern, () => replacement);
  }, text);
}

const README_MODULE = replaced(blocks(read("README.md"), "ts")[0]!, [
  [/import .*"node:sqlite";\n/, ""],
  [/const bank = .*\nbank\.exec.*/, "const bank = `${process.env.PROVIDER_URL}/payments`;"],
  [/ execute\(/, " async execute("],
  [
    /bank\.prepare\("insert.*\n.*console\.log.*/,
    `const response = await fetch(bank, { method: "POST", body: JSON.stringify({ reference }), signal });
    if (!response.ok) throw new Error("the bank answered " + response.status);`,
  ],
  [/ check\(/, " async check("],
  [
    /bank\.prepare\("select.*get\(reference\)/,
    "(await (await fetch(`${bank}?reference=${encodeURIComponent(reference)}`)).json())[0]",
  ],
]);
const GUIDE_MODULE = replaced(blocks(read("docs/start/getting-started.md"), "ts")[0]!, [
  [/topic: "payments"/, 'topic: "transfers"'],
]);

function startProvider(payments: ReadonlyMap<string, Payment>) {
  const requested = new Set<string>();
  const bookings = new Map<string, number>();
  const book = (reference: string): void => void bookings.set(reference, (bookings.get(reference) ?? 0) + 1);
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    routes: {
      "/payments": {
        async POST(request) {
          const { reference } = (await request.json()) as { reference: string };
          const trouble = requested.has(reference) ? undefined : payments.get(reference)?.trouble;
          requested.add(reference);
          if (trouble === undefined) {
            book(reference);
            return new Response("booked");
          }
          if (trouble.lands) setTimeout(book, LATE_MS, reference);
          if (trouble.answer === "open") await Bun.sleep(LATE_MS);
          return new Response(null, { status: 504 });
        },
        GET(request) {
          const reference = new URL(request.url).searchParams.get("reference")!;
          return Response.json(bookings.has(reference) ? [{ reference }] : []);
        },
      },
    },
  });
  return {
    url: server.url.origin,
    wasRequested: (payment: Payment): boolean => requested.has(referenceOf(payment)),
    bookingsOf: (payment: Payment): number => bookings.get(referenceOf(payment)) ?? 0,
    [Symbol.asyncDispose]: () => server.stop(true),
  };
}

test("a provider that books 25 s late is paid once, across errors, kills, cancels, duplicates and restarts", async () => {
  await using cluster = await startKafkaCluster({ brokers: 3, properties: KAFKA_DEFAULTS });
  await using folder = await temporaryFolder("vouch-late-provider");
  const payments = new Map<string, Payment>();
  await using provider = startProvider(payments);
  await using stack = new AsyncDisposableStack();
  const cwd = folder.path;
  const adminToken = crypto.randomUUID();
  await Bun.write(join(cwd, "payments.ts"), README_MODULE);
  await Bun.write(join(cwd, "transfers.ts"), GUIDE_MODULE);
  await Bun.write(join(cwd, "cell-secret"), crypto.randomUUID());
  await Bun.write(join(cwd, "admin-token"), adminToken);

  const ports = await freePorts(6);
  const urlOf = (number: number): string => `http://127.0.0.1:${ports[3 + number]}`;
  const brokers = { "--kafka-brokers": cluster.brokers };
  const startNode = (number: number) => {
    const command = withValues(commandOf("run", page), {
      ...brokers,
      "--node-id": `n${number}`,
      "--data-dir": join(cwd, `data-${number}`),
      "--advertise-host": "127.0.0.1",
      "--peer-listen": `127.0.0.1:${ports[number]}`,
      "--http-listen": `127.0.0.1:${ports[3 + number]}`,
    }).toSpliced(2, 0, "transfers.ts");
    return stack.use(startProcess(`n${number}`, [...VOUCH, ...command], { cwd, env: { PROVIDER_URL: provider.url } }));
  };
  const isReady = (number: number): Promise<boolean> =>
    fetch(`${urlOf(number)}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    );
  const ready = (number: number) => waitUntil(`n${number} is ready`, () => isReady(number), WAIT_MS, 200);
  const findNode = async (leads: boolean): Promise<number> => {
    const roles = NODES.map(async (number) => {
      const response = await fetch(`${urlOf(number)}/status`, { headers: { authorization: `Bearer ${adminToken}` } });
      return ((await response.json()) as NodeStatus).core.leaderStatus !== null;
    });
    const found = (await Promise.all(roles)).indexOf(leads);
    expect(found).not.toBe(-1);
    return found;
  };
  const vouch = (argv: readonly string[]) => Bun.$`${VOUCH} ${argv}`.cwd(cwd).quiet().nothrow();

  for (const topic of TOPICS) {
    const command = withValues(commandOf("produce", section(page, "Checklist")), brokers).with(1, topic);
    expect((await vouch(command)).exitCode).toBe(0);
  }
  const nodes = NODES.map(startNode);
  await Promise.all(NODES.map(ready));
  const client = createClient({ kafkaBrokers: cluster.brokers.split(","), node: NODES.map(urlOf), adminToken });
  stack.defer(() => client.close());

  const send = async (some: readonly Payment[]): Promise<void> => {
    for (const payment of some) payments.set(referenceOf(payment), payment);
    await Promise.all(
      some.map(({ topic, id, runAt }) =>
        client.send(topic, { account: id, cents: 500 }, runAt === undefined ? { id } : { id, runAt }),
      ),
    );
  };

  /** The payments of one request to cancel, and how many of them it has called cancelled. */
  const cancels: { readonly some: readonly Payment[]; readonly cancelled: number }[] = [];
  const act = async (some: readonly Payment[], via: number): Promise<void> => {
    const { topic, action } = some[0]!;
    const command = async (name: string, ...flags: string[]): Promise<Record<string, number>> => {
      const operator = ["--node", urlOf(via), "--admin-token-file", "admin-token", "--json"];
      const { exitCode, stdout, stderr } = await vouch([
        name,
        topic,
        ...some.map(({ id }) => id),
        ...flags,
        ...operator,
      ]);
      expect([0, 4], stdout.toString() + stderr.toString()).toContain(exitCode);
      return (JSON.parse(stdout.toString()) as { outcomes: Record<string, number> }).outcomes;
    };
    if (action === "duplicate") await send(some);
    if (action === "reschedule") await command("reschedule", "--now");
    if (action === "command" || action === "command-force") {
      const outcomes = await command("cancel", ...(action === "command" ? [] : ["--force"]));
      cancels.push({ some, cancelled: outcomes["cancelled"] ?? 0 });
    }
    if (action === "client" || action === "client-force") {
      const answers = some.map(async (payment) => {
        const { outcome } = await client.cancel(topic, payment.id, { force: action === "client-force" });
        cancels.push({ some: [payment], cancelled: Number(outcome === "cancelled") });
      });
      await Promise.all(answers);
    }
  };

  /** Sends troubled payments beside healthy and delayed ones, and returns once the provider has their first requests. */
  const begin = async (round: string, answers: readonly Trouble["answer"][]): Promise<Payment[][]> => {
    const groups = TOPICS.flatMap((topic) =>
      ACTIONS.flatMap((action) =>
        [true, false].map((lands) =>
          Array.from({ length: lands ? 6 : 2 }, (_, at): Payment => {
            const answer = answers[at % answers.length]!;
            const id = `${round}-${action}-${answer}-${lands ? "lands" : "lost"}-${at}`;
            return { topic, id, action, trouble: { answer, lands } };
          }),
        ),
      ),
    );
    const others = Array.from({ length: 1_000 }, (_, at): Payment => {
      const payment = { topic: TOPICS[at % 2]!, id: `${round}-healthy-${at}` };
      return at % 5 === 0 ? { ...payment, runAt: Date.now() + at * 40 } : payment;
    });
    await Promise.all([send(others), send(groups.flat())]);
    await waitUntil(`the first requests of ${round}`, () => groups.flat().every(provider.wasRequested), WAIT_MS);
    return groups;
  };
  const actOn = (groups: readonly Payment[][], via: number) => Promise.all(groups.map((some) => act(some, via)));

  const states = new Map<Payment, string>();
  const allEnded = async (): Promise<boolean> => {
    const open = [...payments.values()].filter((payment) => !states.has(payment));
    const asked = open.map(async (payment) => {
      const { state } = await client.status(payment.topic, payment.id);
      if (!["waiting", "delayed", "running", "retrying", "unknown"].includes(state)) states.set(payment, state);
    });
    await Promise.all(asked);
    return states.size === payments.size;
  };
  const ended = () => waitUntil(() => `the end of ${payments.size - states.size} payments`, allEnded, WAIT_MS, 2_000);

  await actOn(await begin("error", ["504"]), 0);
  await ended();

  for (const leads of [false, true]) {
    const victim = await findNode(leads);
    const groups = await begin(leads ? "leader" : "follower", ["504", "open"]);
    await nodes[victim]!.stop();
    const acting = actOn(groups, (victim + 1) % 3);
    nodes[victim] = startNode(victim);
    await Promise.all([acting, ready(victim)]);
    await ended();
  }

  const groups = await begin("restart", ["504"]);
  for (const number of NODES) {
    nodes[number]!.kill("SIGTERM");
    expect(await nodes[number]!.exited, nodes[number]!.output()).toBe(0);
    nodes[number] = startNode(number);
    await ready(number);
  }
  await actOn(groups, 0);
  await ended();

  // A second request that is still to come, or a booking that is still on its way, would show in this time.
  await Bun.sleep(LATE_MS + 10_000);
  const wrong = [...states].filter(([payment, state]) => {
    const mayBeCancelled = /^(command|client)/.test(payment.action ?? "") && !payment.trouble!.lands;
    if (state === "cancelled" && mayBeCancelled) return provider.bookingsOf(payment) !== 0;
    return state !== "executed" || provider.bookingsOf(payment) !== 1;
  });
  expect(wrong.map(([payment, state]) => [referenceOf(payment), state, provider.bookingsOf(payment)])).toEqual([]);
  const unpaid = (some: readonly Payment[]): number => some.filter((each) => provider.bookingsOf(each) === 0).length;
  expect(cancels.filter(({ some, cancelled }) => cancelled > unpaid(some))).toEqual([]);
  expect(cancels.some(({ cancelled }) => cancelled > 0)).toBe(true);
}, 1_500_000);
