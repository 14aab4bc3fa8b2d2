/** The state of an id does not depend on the clocks of the nodes that have written its rows. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { NothingHappened } from "../../../../src/tasks/errors/outcome-errors.ts";
import { createClient } from "../../../../src/sdk/client/client.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";

beforeAll(loadKeyHash);

type Client = ReturnType<typeof createClient>;

const HOUR_MS = 3_600_000;
const IDS = Array.from({ length: 30 }, (_, n) => `pay-${n}`);

/** Takes all ids through `steps` at once, and returns the different answers. */
function play(clocksMs: number[], options: object, steps: (client: Client, id: string) => Promise<string>): string[] {
  const execute = () => Promise.reject(new NothingHappened("the bank is busy"));
  const definitions = [{ topic: TOPIC, onUnknown: "park", onError: "retry", execute, ...options }];
  return inDefaultCell({ definitions, nodes: 3, clocksMs, hasHttp: true }, (cell) =>
    runApplication(cell, async () => {
      const client = createClient({ node: nodeUrls(cell) });
      return [...new Set(await Promise.all(IDS.map((id) => steps(client, id))))];
    }),
  );
}

async function ask({ status, task, wait }: Client, id: string): Promise<string> {
  const states = [(await status(TOPIC, id)).state, (await task(id)).state];
  return [...states, (await wait(TOPIC, id, { timeoutMs: 1_000 }).catch(() => null))?.outcome ?? "throws"].join(" ");
}

for (const aheadMs of [2_000, -2_000, HOUR_MS])
  for (const node of [0, 1, 2]) {
    const clocksMs = [0, 0, 0].with(node, aheadMs);
    const setting = `clocks ${clocksMs.join()}${aheadMs === 2_000 && node === 1 ? "" : " [long]"}`;

    test.each([5, 9])(
      `30 tasks use up %d attempts, 1 s apart, and are dead: clocks ${clocksMs.join()} [long]`,
      (attempts) => {
        const calls = new Set<string>();
        const options = {
          retry: { attempts, delaysMs: [1_000] },
          onFailed: ({ id }: { id: string }) => void calls.add(id),
        };
        const answers = play(clocksMs, options, async (client, id) => {
          await client.send(TOPIC, 1, { id });
          await Bun.sleep(attempts * 4_000);
          return ask(client, id);
        });
        expect([answers, calls.size]).toEqual([["dead dead dead"], IDS.length]);
      },
    );

    test(`quick reschedules, a cancel and a new send show at once: ${setting}`, () => {
      const answers = play(clocksMs, {}, async (client, id) => {
        await client.send(TOPIC, 1, { id, runAt: Date.now() + 2 * HOUR_MS });
        for (const hours of [3, 4]) await client.reschedule(TOPIC, id, Date.now() + hours * HOUR_MS);
        await client.cancel(TOPIC, id);
        const cancelled = await ask(client, id);
        await client.send(TOPIC, 1, { id, runAt: Date.now() + 2 * HOUR_MS });
        await Bun.sleep(1_000);
        return `${cancelled}, then ${await ask(client, id)}`;
      });
      expect(answers).toEqual(["cancelled cancelled cancelled, then delayed later throws"]);
    });
  }
