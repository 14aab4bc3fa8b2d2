/** Input that could be silently changed or ignored: other encodings, ambiguous dates, and contradictory options. */
import { describe, expect, test } from "bun:test";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseTaskLine } from "../../src/cli/produce/task-object.ts";
import { parseTime } from "../../src/tasks/records/later.ts";
import { parseHistoryPath } from "../../src/admin/api/history.ts";
import { temporaryFolder } from "../support/servers/processes.ts";
import { runHere } from "./run-here.ts";
import { BARE_ENVIRONMENT } from "../support/environment.ts";

const { path: folder } = await temporaryFolder("vouch-misread");
const data = ["--data-dir", join(folder, "data")];
const MAIN = join(import.meta.dir, "../../node.ts");

function file(name: string, content: string | Uint8Array): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

const latin1 = (text: string): Buffer => Buffer.from(text, "latin1");

/** Only a shell can give a process arguments and variables that are not UTF-8. */
async function inShell(command: string) {
  const script = `vouch() { "$BUN" run "$MAIN" "$@" --data-dir data; }; ${command}`;
  const env = { ...BARE_ENVIRONMENT, BUN: process.execPath, MAIN };
  const child = Bun.spawn(["bash", "-c", script], { cwd: folder, env, stdout: "ignore", stderr: "pipe" });
  return { err: await new Response(child.stderr).text(), code: await child.exited };
}

describe("bytes that are not UTF-8", () => {
  test("stop produce at their line, with the likely encoding", async () => {
    const path = file("latin1.jsonl", latin1('{"id":"a","value":1}\n{"id":"Bär","value":2}\n{"id":"Bör","value":3}'));
    const { code, err } = await runHere(["produce", "t", path, ...data]);
    expect(err).toStartWith(`${path}, line 2: expected UTF-8, got other bytes (Windows-1252`);
    expect(code).toBe(2);
    const wide = file("wide.jsonl", Buffer.from('\ufeff{"value":1}\n{"id":"\ud800","value":1}', "utf16le"));
    expect((await runHere(["produce", "t", wide, ...data])).err).toContain("line 2: expected utf-16le, got other");
  });

  test("are refused on standard input, in an argument and in a variable", async () => {
    const [input, argument, variable] = await Promise.all([
      inShell(`printf '{"text":"\\xc3' | vouch produce t`),
      inShell(`vouch produce t --count 1 --id-prefix $'B\\xe4r'`),
      inShell(`VOUCH_ID_PREFIX=$'B\\xe4r' vouch produce t --count 1`),
    ]);
    expect(input).toEqual({ code: 2, err: expect.stringContaining("standard input, line 1: expected UTF-8") });
    expect(argument).toEqual({ code: 2, err: expect.stringContaining("argument 5 of the command: expected UTF-8") });
    expect(variable).toEqual({ code: 2, err: expect.stringContaining("VOUCH_ID_PREFIX: expected UTF-8") });
  });

  test("are told apart from a U+FFFD that the user wrote", async () => {
    const path = file("honest.jsonl", '\ufeff{"id":"a\ufffd","value":1}\r\n');
    expect((await runHere(["produce", "t", path, ...data])).code).toBe(0);
    const command = `VOUCH_ID_PREFIX=$'\\xef\\xbf\\xbd' vouch produce t --count 1`;
    expect((await inShell(`${command} && vouch produce t --count 1 --id-prefix $'\\xef\\xbf\\xbd'`)).code).toBe(0);
  });

  test("are refused in a configuration file and in the file of a secret, and not shown", async () => {
    const config = file("config.json", latin1('{\n"idPrefix": "Bär"}'));
    const refused = await runHere(["produce", "t", "--count", "1", "--config", config, ...data]);
    expect(refused.err).toContain(`--config ${config}: line 2: expected UTF-8`);
    const secret = file("secret", latin1("user:gehäim"));
    const { err } = await runHere(["status", "--zookeeper-auth-file", secret, ...data]);
    expect(err).toContain(`${secret}: expected UTF-8`);
    expect(err).not.toMatch(/geh|E4/);
  });
});

test("produce refuses a lone surrogate in any text that becomes bytes", () => {
  for (const more of ['"key":"\\ud800"', '"headers":{"task-id":"\\ud800"}', '"headers":{"\\udc00":"x"}'])
    expect(parseTaskLine(`{"value":1,${more}}`)).toContain("expected no lone surrogates");
  expect(parseTaskLine('{"text":"\\ud800"}')).toStartWith('"text": expected no lone surrogates');
  expect(parseTaskLine('{"value":"\\ud800"}')).toMatchObject({ value: '"\\ud800"' });
});

test("produce refuses a task with two ids or two times", async () => {
  expect(parseTaskLine('{"value":1,"id":"a","headers":{"Task-Id":"b"}}')).toContain('expected one id, got "a" and "b"');
  expect(parseTaskLine('{"value":1,"id":"a","headers":{"task-id":"a"}}')).toMatchObject({ value: "1" });
  const path = file("timed.jsonl", '{"value":1,"headers":{"run-at":"2030-01-01T00:00Z"}}');
  const { err } = await runHere(["produce", "t", path, "--at", "1h", ...data]);
  expect(err).toContain("line 1: --at and the header run-at: expected one of them");
});

describe("produce with a folder", () => {
  const brokers = { KAFKA_BROKERS: "127.0.0.1:1" };
  const unused = join(folder, "unused");

  test("refuses if brokers are given too, and names both", async () => {
    const config = file("folder.json", JSON.stringify({ dataDir: unused }));
    const servers = { ...brokers, ZOOKEEPER_CONNECT: "127.0.0.1:1" };
    for (const [argv, environment] of [
      [["--data-dir", unused], servers],
      [["--data-dir", unused, "--kafka-brokers", "127.0.0.1:1"], {}],
      [["--config", config], servers],
      [[], { ...brokers, VOUCH_DATA_DIR: unused }],
    ] as const) {
      const { code, err } = await runHere(["produce", "t", "--count", "1", ...argv], environment);
      expect(err).toContain(`--data-dir ${unused} and --kafka-brokers (KAFKA_BROKERS) 127.0.0.1:1`);
      expect(code).toBe(2);
    }
    expect(existsSync(unused)).toBe(false);
  });

  test("says where it wrote, and the time that it understood", async () => {
    const { err } = await runHere(["produce", "t", "--count", "1", "--at", "2028-02-29 06:00+02:00", ...data]);
    expect(err).toEndWith(`(the embedded log in ${data[1]}), due at 2028-02-29T04:00:00.000Z\n`);
  });
});

test.each(["2027-02-29", "2027-02-30", "2027-04-31", "2100-02-29", "2027-13-01", "2027-01-00"])(
  "the date %s is refused wherever a date is read",
  async (date) => {
    for (const argv of [
      ["produce", "t", "--count", "1", "--at", date],
      ["history", "--since", `${date} 06:00`],
      ["history", "--until", `${date}T06:00+01:00`],
    ]) {
      const { code, err } = await runHere([...argv, ...data]);
      expect([code, err]).toEqual([2, expect.stringContaining("a time that exists")]);
    }
    expect(parseTime(`${date}T06:00:00Z`)).toBeNaN();
    expect(parseHistoryPath(new URLSearchParams({ since: date }), 0)).toStartWith("since, until: expected");
  },
);

test("/history reads a time without a zone as UTC, and does not guess what another text means", () => {
  const since = (text: string) => parseHistoryPath(new URLSearchParams({ since: text }), 0);
  for (const text of ["2027-03-01T06:00", "2027-03-01T07:00:00+01:00", "Mon, 01 Mar 2027 06:00:00 GMT"])
    expect(since(text)).toMatchObject({ sinceMs: Date.UTC(2027, 2, 1, 6) });
  for (const text of ["5", "01/02/2027", "Feb 30 2027"]) expect(since(text)).toStartWith("since, until: expected");
});
