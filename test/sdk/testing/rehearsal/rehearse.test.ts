import { expect, test } from "bun:test";
import { loadSamples } from "../../../../src/cli/rehearse/samples.ts";
import { fileCall, httpCall, SqlCalls } from "../../../../src/sdk/testing/rehearsal/calls.ts";
import { chooseKillMoments } from "../../../../src/sdk/testing/rehearsal/moments.ts";
import type { Step, TopicFacts } from "../../../../src/sdk/testing/rehearsal/protocol.ts";
import { temporaryFolder } from "../../../support/servers/processes.ts";
import { CHECKS, PAYLOAD, rehearse, verdictOf } from "./rehearse.ts";

test.concurrent("a flag after the effect is found, with the moment and what to change", async () => {
  const quick = ["--effect-settle-ms", "0", "--later-ms", "1", "--kills", "2", "--yes"];
  const { code, out } = await rehearse([CHECKS, "--topic", "file-after", ...PAYLOAD, ...quick]);
  const text = out.replace(/\s+/g, " ");
  expect(text).toContain("WRONG: the check of file-after is not safe (4 runs, 2 killed).");
  expect(text).toMatch(/A task can run twice \(effect-repeated\): The handler was killed right after POST 127/);
  expect(text).toContain("To do: Ask the place of the effect");
  expect(code).toBe(1);
});

test.concurrent("without a terminal and without --yes, it names the effects and runs none", async () => {
  const { code, err, booked } = await rehearse([CHECKS, "--topic", "right", ...PAYLOAD]);
  expect(err.replace(/\s+/g, " ")).toMatch(/up to 26 times, with its REAL EFFECTS.*nothing was run.*--yes/);
  expect([code, booked]).toEqual([2, []]);
});

test.each([
  ["no effect is recognised: inconclusive", ["unseen", "--kills", "1"], [3, "inconclusive"]],
  ["a flag follows a mail by SMTP: wrong [long]", ["mail-then-flag", "--kills", "7"], [1, "wrong", "effect-repeated"]],
  ["a flag follows a driver's call: inconclusive [long]", ["driver-then-flag", "--kills", "1"], [3, "inconclusive"]],
  ["that call is harmless: passed [long]", ["driver-then-flag", "--kills", "1", "--harmless", "socket"], [0, "passed"]],
])("%s", async (_, topic, verdict) => {
  using server = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    socket: { data: (socket) => void socket.write("250 ok\r\n") },
  });
  const quick = ["--effect-settle-ms", "0", "--later-ms", "1", "--yes", "--json"];
  const environment = { SOCKET_PORT: String(server.port) };
  expect(verdictOf(await rehearse([CHECKS, "--topic", ...topic, ...PAYLOAD, ...quick], { environment }))).toEqual(
    verdict,
  );
});

test("the kills lie around each call, those that change something first, and some by time", () => {
  const read: Step = { name: "GET", kind: "other", end: { isOk: true, ms: 0 } };
  const write: Step = { name: "POST", kind: "effect", end: { isOk: true, ms: 8 } };
  const aroundWrite = (step: number): object[] => [
    { at: "before", step },
    { at: "during", step, afterMs: 4 },
    { at: "after", step },
  ];
  expect<unknown>(chooseKillMoments([...Array<Step>(50).fill(read), write], 10, 4)).toEqual([
    ...aroundWrite(50),
    { at: "time", afterMs: 5 },
  ]);
  expect(chooseKillMoments([read, write], 10, 100)).toHaveLength(3 + 2 + 6);
  expect<unknown>(chooseKillMoments([], 8, 2)).toEqual([2, 6].map((afterMs) => ({ at: "time", afterMs })));
});

test("a call has the same name in each run, without its values, and a transaction's effect is its commit", () => {
  expect(httpCall("post", "pay.test", "/v1/orders/o-17/7?key=secret", [])).toEqual({
    name: "POST pay.test/v1/orders/*/*",
    kind: "effect",
  });
  expect(httpCall("POST", "h", "/", ["Idempotency-Key"]).kind).toBe("idempotent");
  expect(fileCall("writeFile", "out/order-17.csv")).toEqual({ name: "writeFile out/*.csv", kind: "idempotent" });
  const calls = new SqlCalls();
  const statements = {
    "insert into a values (1)": "effect",
    "insert into a values (1) on conflict do nothing": "idempotent",
    "update a set cents = cents + 1": "effect",
    'update "a" set "cents" = "a"."cents" + $1': "effect",
    "update a set paid = true": "idempotent",
    begin: "other",
    "insert into b values (1)": "other",
    commit: "effect",
  };
  expect<string[]>(Object.keys(statements).map((sql) => calls.of(sql).kind)).toEqual(Object.values(statements));
  const unclear = ["call pay(1)", "select pay(1)", "with x as (delete from a) select 1"];
  expect([...unclear, "select count(*) from a"].filter((sql) => calls.of(sql).isOpaque)).toEqual(unclear);
});

test("samples get fresh values and keep their digits, and a wrong one is refused with its line", async () => {
  await using folder = await temporaryFolder("vouch-samples");
  const topics = ["a", "b"].map((topic) => ({ topic, hasCheck: true }) as TopicFacts);
  const samples = `${folder.path}/samples`;
  const read = async (text: string, topic = "a") => {
    await Bun.write(samples, text);
    return loadSamples({ topic, payload: "", samples }, topics);
  };
  const [sample] = await read('\ufeff{"value":{"n":{{number}},"big":12345678901234567891},"key":"k-{{id}}"}\r\n');
  expect(sample!.fill({ id: "x", number: 7 })).toMatchObject({
    value: '{"n":7,"big":12345678901234567891}',
    key: "k-x",
  });
  const refusalOf = (text: string, topic?: string): Promise<string> => read(text, topic).then(() => "", String);
  expect(await refusalOf('\n{"cents":1}')).toContain("samples:2: expected a JSON object like");
  expect(await refusalOf('{"value":1,"topic":"c"}')).toContain('expected a topic of the module (a, b), got "c"');
  expect(await refusalOf('{"value":1}', "")).toContain("expected --topic with one of a, b");
  expect(await refusalOf("")).toContain("expected a task of a, got none");
  expect(() => loadSamples({ topic: "", payload: "", samples: "" }, topics)).toThrow("--payload");
});
