/** Task ids and error texts on their way to a terminal, from a running node. */
import { afterAll, expect, test } from "bun:test";
import { createLogger } from "../../src/util/log.ts";
import { wrap } from "../../src/admin/text/layout.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../support/embedded-cell.ts";
import { runHere } from "./run-here.ts";

const IDS = ["red\x1b[31m", "a\n2027-01-01 00:00:00 UTC  orders:0:99", "b\rc", "csi\x9b2J", "d\u202ee", "f  g"];
const CONTROL = /[^\P{Cc}\n]|\p{Bidi_Control}/u;

const cell = await EmbeddedCell.open();
afterAll(() => cell[Symbol.asyncDispose]());
const ask = (...argv: string[]) => runHere([...argv, "--data-dir", cell.path]);

test("history and task show ids with their control characters escaped, and exactly in JSON", async () => {
  await cell.produce(
    "orders",
    IDS.map((id) => ({ value: "1", headers: { "task-id": id } })),
  );
  await cell.start(tasksOf(), { httpListen: LOCAL });
  while ((await ask("history", "--json")).out.split("\n").length <= IDS.length) await Bun.sleep(50);

  const { out } = await ask("history");
  expect(out).not.toMatch(CONTROL);
  expect(out.trimEnd().split("\n")).toHaveLength(IDS.length);
  expect(out).toContain('(task "red\\u001b[31m")');
  const json = (await ask("history", "--json")).out;
  expect(json).not.toMatch(CONTROL);
  expect(
    new Set(
      json
        .trimEnd()
        .split("\n")
        .map((line) => JSON.parse(line).taskId),
    ),
  ).toEqual(new Set(IDS));

  for (const id of IDS) {
    const text = await ask("task", id);
    const report = await ask("task", id, "--json");
    expect(text.out + report.out).not.toMatch(CONTROL);
    expect(JSON.parse(text.out.slice(0, text.out.indexOf(": executed,")))).toBe(id);
    expect(JSON.parse(report.out).id).toBe(id);
  }

  const { url } = JSON.parse((await ask("status", "--json")).out).members[0];
  expect((await fetch(`${url}/task?id=B%E4r`)).status).toBe(400);
  expect((await fetch(`${url}/task?id=B%C3%A4r%`)).status).toBe(200);
});

test("the log writes an error with control characters on one line, and then the frames of its stack", () => {
  const text = IDS.join();
  for (const plain of [true, false]) {
    let out = "";
    const log = createLogger({ level: "info", plain, write: (line) => (out += line), now: () => 0 });
    log.info(text, { [text]: text, nested: [text], stack: `Error: ${text}\n    at execute (tasks.ts:1:1)` });
    expect(out).not.toMatch(CONTROL);
    expect(out.split("\n").slice(1)).toEqual(plain ? ["    at execute (tasks.ts:1:1)", ""] : [""]);
    if (!plain) expect(JSON.parse(out)).toMatchObject({ message: text, nested: [text] });
  }
});

test("the notes of status escape control characters", () => {
  expect(wrap("n1: cannot write: \x1b[2J\r\nn2: fine")).toBe("n1: cannot write: \\u001b[2J\\r\\nn2: fine");
});

test("an error of the command line escapes what it quotes", async () => {
  const text = "\x1b[2J\nforged";
  for (const argv of [[text], ["history", "--since", text], ["produce", "t", text]]) {
    const { err } = await ask(...argv);
    expect(err).toContain("\\u001b[2J\\nforged");
    expect(err).not.toMatch(CONTROL);
  }
});
