/** The replay of a run that has sent more follow-ups than its note lists (J17). */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { FailedForGood, Snooze, type Task, type TaskContext } from "../../../../src/definitions.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { NEW_TOPIC } from "../partition-numbers.ts";
import { idsOf, inShop, type Shop } from "./shop.ts";

beforeAll(loadKeyHash);

const HOUR_MS = 3_600_000;

/** Of 50 invoices, the bad deploy omits one, five wait for an hour and are cancelled, and five die and are closed. */
const isOmitted = (number: number) => number % 50 === 49;
const isCancelled = (number: number) => number % 10 === 1;
const isDeclined = (number: number) => number % 10 === 2;

class Billing {
  readonly charged: number[] = [];
  /** By the invoice's number. */
  readonly ids: string[] = [];
  declines = true;

  readonly invoices = {
    execute: ({ payload }: Task<number>) => {
      if (payload === 0) return;
      if (this.declines && isDeclined(payload)) throw new FailedForGood("declined");
      this.charged.push(payload);
    },
  };

  async run(shop: Shop, count: number, { hasIds = false, isSerial = false } = {}) {
    const numbers = Array.from({ length: count }, (_, i) => i + 1);
    const send = async (number: number, context: TaskContext) => {
      if (shop.isBroken && isOmitted(number)) return;
      const name = hasIds ? { id: `invoice-${number}` } : { name: String(number) };
      const later = isCancelled(number) && { runAt: Date.now() + HOUR_MS };
      this.ids[number] = (await context.send(NEW_TOPIC, number, { ...name, ...later })).id;
    };
    shop.after = async (_, context) => {
      if (isSerial) for (const number of numbers) await send(number, context);
      else await Promise.all(numbers.map((number) => send(number, context)));
    };
    await shop.badDeploy(() => shop.send(["january"]));
    await Bun.sleep(20_000);
    const cancelled = numbers.filter(isCancelled).map((number) => this.ids[number]!);
    expect(await shop.cancel(cancelled, { force: true }, NEW_TOPIC)).toEqual(["cancelled"]);
    const closed = await shop.act({ action: "close", all: true, happened: false }, NEW_TOPIC);
    expect(closed.outcomes).toEqual({ closed: count / 10 });
    this.declines = false;
    this.charged.length = 0;
    return numbers.filter(isOmitted);
  }
}

/** Lets a revived invoice show that it would be charged. */
async function chargeDelayed(shop: Shop, { ids }: Billing) {
  await Bun.sleep(10_000);
  await shop.act(
    { action: "reschedule", ids: ids.filter((_, number) => isCancelled(number)), runAt: "now" },
    NEW_TOPIC,
  );
  await Bun.sleep(10_000);
}

firstInGate([
  ["200 with hashed ids of their own, one by one", 200, { hasIds: true, isSerial: true }, { journalIds: "hashed" }],
  ["5,000 at once", 5_000, {}, {}],
] as const)(
  "of %s, the replay runs the omitted ones, and none that was cancelled or closed",
  (_, count, how, config) => {
    const billing = new Billing();
    inShop({ receipts: billing.invoices, config }, async (shop) => {
      const omitted = await billing.run(shop, count, how);
      expect((await shop.replay({ ids: ["january"] })).text).toBe("1 executed");
      await chargeDelayed(shop, billing);
      expect(billing.charged.sort((a, b) => a - b)).toEqual(omitted);
    });
  },
);

firstInGate([500, 5_000])("if the cell has forgotten %d follow-ups, the answer says how many it held back", (count) => {
  const billing = new Billing();
  inShop({ receipts: billing.invoices, config: { remember: count + 100 } }, async (shop) => {
    await billing.run(shop, count);
    for (const some of ["a", "b"])
      await shop.client.sendMany(
        NEW_TOPIC,
        idsOf(some, count).map((id) => ({ id, payload: 0 })),
      );
    await Bun.sleep(20_000);
    // The note of the first run lists 20.
    const heldBack = `${(count - 20).toLocaleString("en")} follow-ups held back`;
    for (let i = 0; i < 2; i++) expect((await shop.replay({ ids: ["january"] })).text).toContain(heldBack);
    await chargeDelayed(shop, billing);
    expect(billing.charged).toEqual([]);
  });
});

test("follow-ups that are cancelled in a backlog, and have no row yet, are not sent again", () => {
  inShop({ config: { uncommittedSpanMax: 64, claimBatchMax: 64 } }, async (shop) => {
    shop.after = (_, { send }) =>
      Promise.all(idsOf("part", shop.isBroken ? 300 : 301).map((id) => send(NEW_TOPIC, 1, { id, key: "one" })));
    await shop.act({ action: "pause", why: "a test" }, NEW_TOPIC);
    await shop.badDeploy(() => shop.send(["many"]));
    expect(await shop.cancel(idsOf("part", 300).slice(250), { force: true }, NEW_TOPIC)).toEqual(["cancelled"]);
    await shop.replay({ ids: ["many"] });
    await shop.act({ action: "resume" }, NEW_TOPIC);
    await Bun.sleep(20_000);
    expect(shop.receipts.sort()).toEqual([...idsOf("part", 250), "part-300"].sort());
  });
});

test("an omitted follow-up is sent although an older task with its id was cancelled", () => {
  inShop({}, async (shop) => {
    await shop.client.send(NEW_TOPIC, 1, { id: "reminder", runAt: Date.now() + HOUR_MS });
    await shop.cancel(["reminder"], {}, NEW_TOPIC);
    await Bun.sleep(120_000);
    shop.after = async (_, { send }) => {
      await Promise.all(idsOf("part", 30).map((name) => send(NEW_TOPIC, 0, { name })));
      if (!shop.isBroken) await send(NEW_TOPIC, 1, { id: "reminder" });
    };
    await shop.badDeploy(() => shop.send(["many"]));
    await shop.replay({ ids: ["many"] });
    await shop.send([]);
    expect(shop.receipts).toEqual(["reminder"]);
  });
});

test("a cancelled follow-up is not revived although the index has evicted the row that lists it", () => {
  inShop({}, async (shop) => {
    let runs = 0;
    shop.before = async (_, { send }) => {
      const options = { id: "invoice", runAt: Date.now() + (shop.isBroken ? HOUR_MS : 0) };
      if (++runs === 4 || !shop.isBroken) await send(NEW_TOPIC, 1, options);
      if (runs <= 7) throw new Snooze(40_000);
    };
    await shop.badDeploy(() => shop.send(["january"]).then(() => Bun.sleep(300_000)));
    expect(await shop.cancel(["invoice"], { force: true }, NEW_TOPIC)).toEqual(["cancelled"]);
    expect((await shop.replay({ ids: ["january"] })).outcomes).toEqual({ executed: 1 });
    await shop.send([]);
    expect(shop.receipts).toEqual([]);
  });
});

firstInGate(["are delayed", "wait in a pause", "were omitted"])(
  "a replay that awaits each send takes about as long as a first run, if 300 follow-ups %s",
  (how) => {
    inShop({}, async (shop) => {
      const tookMs: number[] = [];
      if (how === "wait in a pause") await shop.act({ action: "pause", why: "a test" }, NEW_TOPIC);
      shop.after = async ({ id }, { send }) => {
        const beganMs = Date.now();
        const count = shop.isBroken && how === "were omitted" ? 25 : 300;
        const delay = how === "are delayed" && { runAt: beganMs + HOUR_MS };
        for (const each of idsOf(id, count)) await send(NEW_TOPIC, 1, { id: each, ...delay });
        tookMs.push(Date.now() - beganMs);
      };
      await shop.badDeploy(() => shop.send(["january"]));
      await shop.send(["february"]);
      await shop.replay({ ids: ["january"] });
      // The time is virtual, so it counts the requests.
      expect(tookMs[2]).toBeLessThan(1.5 * tookMs[1]!);
    });
  },
);
