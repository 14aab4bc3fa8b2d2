import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { join } from "node:path";
import { type InputOptions, readTasks, parseTasks } from "../../../src/cli/produce/input.ts";
import { parseTaskLine } from "../../../src/cli/produce/task-object.ts";
import { JsonScanner } from "../../../src/config/json-scanner.ts";
import { LineError } from "../../../src/util/files/text-file.ts";
import type { OutgoingRecord } from "../../../src/backends/task-log/task-log.ts";

const DEFAULTS: InputOptions = {
  idField: "",
  keyField: "",
  numbers: [],
  encoding: "utf-8",
  partitions: 6,
  check: () => "",
  warn() {},
};
const BY_ID = { idField: "id" };

/** The tasks or the error. They must not depend on where the chunks end. */
async function read(content: string | Buffer, options: Partial<InputOptions> = {}): Promise<OutgoingRecord[] | string> {
  const bytes = Buffer.from(content);
  const inChunks = (size: number): Promise<OutgoingRecord[] | string> => {
    async function* chunks(): AsyncGenerator<Buffer> {
      for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
    }
    return Array.fromAsync(parseTasks(chunks(), "f", { ...DEFAULTS, ...options })).catch(
      (error: Error) => error.message,
    );
  };
  const whole = await inChunks(65_536);
  if (bytes.length < 2_000) for (const size of [1, 7]) expect(await inChunks(size)).toEqual(whole);
  return whole;
}

const task = (id: string, value: string): OutgoingRecord => ({ value, key: null, headers: { "task-id": id } });

describe("JSON", () => {
  const one = '{"id":"ä😀","value":{"a":["]\\"}//",1.10]}}';
  const two = '{"id":"b","value":2}';
  const clean = [task("ä😀", '{"a":["]\\"}//",1.10]}'), task("b", "2")];
  const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le");

  test.each<[string, string | Buffer]>([
    ["lines", `${one}\n${two}`],
    ["blank lines and CRLF", `\r\n${one}\r\n \r\n${two}\r\n\x1a`],
    ["an array", `[${one},${two}]`],
    ["joined arrays", `[${one}]\n[]\n[\n${two},\n]\n`],
    ["pretty objects", `${one}${two}`.replaceAll('"value":', '\n  "value": ')],
    ["lines with commas", `${one},\n${two},\n`],
    ["comments", `# tasks\n${one} // it's "one"\n{"id":"b", /* } **/ "value":2, // last\n}`],
    ["joined files with BOMs", `\ufeff${one}\ufeff${two}\n\ufeff`],
    ["UTF-16", utf16(`\ufeff${one}\r\n\ufeff${two}\r\n`)],
    ["UTF-16, big-endian", utf16(`\ufeff${one}\n${two}`).swap16()],
    ["UTF-16 without a BOM", utf16(`${one}\n${two}`)],
  ])("%s: the same tasks", async (_, content) => expect(await read(content)).toEqual(clean));

  test("a number as id keeps all its digits", async () => {
    const ids = ["1001", "12345678901234567891", "-5"];
    expect(await read(ids.map((id) => `{"id":${id},"value":1}`).join("\n"))).toEqual(ids.map((id) => task(id, "1")));
  });

  test("with --id, the whole object is the payload", async () => {
    const row = '{"order":{"id":9007199254740993},"value":1.10}';
    expect(await read(`[${row}]`, { idField: "order.id" })).toEqual([task("9007199254740993", row)]);
    expect(await read(row, BY_ID)).toBe('f, line 1: expected the field "id" (--id), got "order", "value"');
  });

  test("Windows-1252 is read only if it is named", async () => {
    const bytes = Buffer.from('{"id":"a","value":1}\n{"id":"M\xfcller\x80","value":1}', "latin1");
    expect(await read(bytes)).toMatch(/^f, line 2: expected UTF-8, got other bytes .* give --encoding windows-1252$/);
    expect(await read(bytes, { encoding: "windows-1252" })).toEqual([task("a", "1"), task("Müller€", "1")]);
  });

  test.each([
    [
      `${two}\n{"value": 6\n${two}`,
      'line 2: expected a JSON object, got no JSON (line 3: expected "," or "}" at column 1)',
    ],
    [`[\n${two},\n`, 'line 3: expected a JSON object, got no JSON (expected "]" before the end'],
    ['\n{"value":"C:\\data"}', "line 2: expected a JSON object, got no JSON (expected a valid escape"],
    ['{"value":1 /**/ 2}', 'expected "," or "}" at column 17'],
    ["[1.10]", "line 1: expected a JSON object, got 1.10"],
    ['{"id":1e3,"value":1}', '"id": expected a text that is not empty, or a whole number, got 1e3'],
    ['{"id":"a","cents":5}', "name their id with --id FIELD"],
    ["id,cents\na,5", "line 1: expected a JSON object or array"],
    ["id;cents", "; for CSV, name the column"],
    ["\n```json\n{}", 'line 2: expected a JSON object or array, got a line that begins with "`"'],
    ["PK\x03\x04", "line 1: expected text, got a workbook"],
  ])("%j is refused with line and cause", async (content, cause) => expect(await read(content)).toContain(cause));

  test("any line gives the record that it gives when it is parsed alone", async () => {
    const lines = fc.array(
      fc.json({ stringUnit: "binary" }).map((value) => `{"value":${value}}`),
      { maxLength: 3 },
    );
    const isSame = async (all: string[]): Promise<void> =>
      expect<unknown>(await read(all.join("\n"))).toEqual(all.map((line) => parseTaskLine(line)));
    await fc.assert(fc.property(lines, isSame), { numRuns: 40 });
  });

  test("the scanner returns only valid JSON, and all that is valid", async () => {
    const tokens = fc.constantFrom(..."{}[],: \n".split(""), '"a"', '"a":', "1", "-", "null", '"\\u00e"', "/**/");
    const isExact = (parts: string[]): void => {
      const text = parts.join("");
      const scanner = new JsonScanner({ opensLists: false });
      const parsed = (json: string): unknown => JSON.parse(json);
      let [expected, values]: unknown[][] = [];
      try {
        expected = [parsed(text)];
      } catch {
        // It may still be valid with comments.
      }
      try {
        values = [...scanner.scan(text), ...scanner.end()].map((value) => parsed(value.text));
      } catch (error) {
        expect(error).toBeInstanceOf(LineError);
      }
      if (expected !== undefined) expect(values).toEqual(expected);
    };
    await fc.assert(fc.property(fc.array(tokens, { maxLength: 7 }), isExact), { numRuns: 3_000 });
  });
});

describe("CSV", () => {
  const clean = [
    task("007", '{"id":"007","to":"a,;\\"b\\"\\nc","cents":1234.5}'),
    task("b", '{"id":"b","to":"","cents":null}'),
  ];
  const plain = 'id,to,cents\n007,"a,;""b""\nc",1234.5\nb,,\n';
  const options = { ...BY_ID, numbers: ["cents"] };

  test.each<[string, string | Buffer]>([
    ["commas", plain],
    ["CRLF and a BOM", `\ufeff${plain.replaceAll("\n", "\r\n")}`],
    ["CR", plain.replaceAll("\n", "\r")],
    ["Excel's semicolons", 'sep=;\nid;to;cents;;\n="007";"a,;""b""\nc";1.234,5;;\n;;;;\nb;;;;'],
    ["Excel's Unicode text", Buffer.from('\ufeffid\tto\tcents\r\n007\t"a,;""b""\nc"\t1234,5\r\nb\t\t\r\n', "utf16le")],
    [
      "a title, spaces and a second header",
      'Payments\n\n"id", to, cents\n007, "a,;""b""\nc" , 1234.5\n\ufeffid,to,cents\nb,,',
    ],
  ])("%s: the same tasks", async (_, content) => expect(await read(content, options)).toEqual(clean));

  test("cells are texts, and produce says so if one looks like a number", async () => {
    const said = new Set<string>();
    expect(await read("id,n\n1,5", { ...BY_ID, warn: (text) => said.add(text) })).toEqual([
      task("1", '{"id":"1","n":"5"}'),
    ]);
    expect([...said]).toEqual(["all cells are sent as texts; for numbers, give --numbers n"]);
  });

  test.each([
    ["No;cents\na;5", 'line 1: expected a header with the column "id" (--id), got "No", "cents"'],
    ["ID;Id;cents\na;b;5", 'line 1: expected a header with the column "id"'],
    ["id,cents\nCENTS,ID", "line 2: expected a task, got a header with another order"],
    ["a,5\nid,cents", "line 1: expected the header or a title"],
    ["id,cents,cents", 'line 1: expected each column once, got "cents" twice'],
    ['id,cents\n"a\nb",1\nc', "line 4: expected 2 cells, as in line 1, got 1"],
    ["id,cents\na,1,5", "line 2: expected 2 cells, as in line 1, got 3"],
    ['id,cents\n"a,5\nb,6', "line 2: expected a closing quote"],
    ['id,cents\n"a"b,5', 'line 2: expected "," after a closing quote'],
    ["id,cents\n,5", 'line 2: "id": expected a text that is not empty'],
    ["id,cents\n1.23457E+15,5", "line 2: the id 1.23457E+15 was rounded"],
    ["id,cents\na,1.25E+03", 'line 2: "cents": a spreadsheet may have rounded 1.25E+03'],
    ["id,cents\nTotal,5", "line 2: expected a task, got a row of sums"],
    ["id,cents\ncents,id", "line 2: expected a task, got a header with another order"],
    ["id;cents\na;1.234", 'line 2: "cents": expected a number'],
    ['id,cents\na,"1,234"', 'line 2: "cents": expected a number'],
    [",id,cents\n0,a,5", "line 2: column 1 has a value, but no name"],
  ])("%j is refused with line and cause", async (content, cause) =>
    expect(await read(content, options)).toContain(cause),
  );

  test("a file of many chunks is read whole", async () => {
    const ids = Array.from({ length: 12_000 }, (_, index) => `líne "${index}" of a long file`);
    const found = await read(`id\r\n${ids.map((id) => `"${id.replaceAll('"', '""')}"`).join("\r\n")}`, BY_ID);
    expect(found).toEqual(ids.map((id) => task(id, JSON.stringify({ id }))));
  });
});

describe("exports of database shells and spreadsheets", () => {
  test.each([
    ["psql", " id \n----\n x1\n x2\n(2 rows)\n\nTime: 0.412 ms\n"],
    ["psql, two columns", " id | n \n----+---\n x1 | 1\n x2 | 2\n(2 Zeilen)\n"],
    ["psql -A, twice", "id\nx1\n(1 row)\nid\nx2\n(1 row)\n"],
    ["psql --csv with RETURNING", "id\nx1\nx2\nUPDATE 2\n"],
    ["psql --csv without AUTOCOMMIT", "id\nx1\nx2\nCOMMIT\n"],
    ["mysql", "+----+\n| id |\n+----+\n| x1 |\n| x2 |\n+----+\n2 rows in set (0.00 sec)\n"],
    ["sqlcmd", "id,n\r\n--,-\r\nx1,1\r\nx2,2\r\n\r\n(2 rows affected)\r\n"],
    ["SQL*Plus", "\nID\n-----\nx1\n\nID\n-----\nx2\n\n2 rows selected.\n"],
    ["Markdown", "| Id | n |\n|:---|--:|\n| x1 | 1 |\n| x2 | 2 |\n"],
    ["a title that is the column's name", "Id\nID;n\nx1;1\nid;N\nx2;2"],
    ["an address in two lines", 'id,to\nx1,"1 High St\nLeeds, UK"\nx2,'],
    ["a table in a cell, with a quoted header", '"id"\t"n"\n"x1"\t"1\nx3\t3"\n"x2"\t"2"'],
  ])("%s: only the real rows are tasks", async (_, content) =>
    expect(await read(content, BY_ID)).toEqual(["x1", "x2"].map((id) => task(id, expect.any(String)))),
  );

  test.each(["\t", "|", ",", ";"])("two stray quotes do not join rows that %j separates", async (separator) => {
    const content = 'id,item,n\nx9,"Sale,1\nx10,nail,2\nx11,pipe 3",3\n'.replaceAll(",", separator);
    expect(await read(content, BY_ID)).toContain("line 2: expected one row, got a quote that closes only in line 4");
  });

  test.each(["NULL", "\\N", "(null)", "None", "nan", "#N/A", "#REF!"])("%s is no id and no key", async (cell) => {
    const content = `id\tto\nx1\t${cell}\n`;
    const said = new Set<string>();
    expect(await read(content, { idField: "to" })).toContain("line 2: expected the task's id, got");
    expect(await read(content, { ...BY_ID, keyField: "to" })).toContain("line 2: expected the task's key, got");
    expect(await read(content, { ...BY_ID, warn: (text) => said.add(text) })).toHaveLength(1);
    expect([...said]).toEqual([expect.stringContaining("is sent as a text")]);
  });

  test.each([
    ["id\nx1\n(1 row)\ncount\n1", "line 4: expected the end after the footer in line 3"],
    ["-[ RECORD 1 ]\nid | x1\nn  | 1", "line 1: expected a table"],
    ['id,item\nanna,"Sale\nben,pipe 3"', "line 2: expected one row"],
    ['id\n"anna\nben"', "line 2: expected one row"],
  ])("%j is refused", async (content, cause) => expect(await read(content, BY_ID)).toContain(cause));

  test("flags name fields in any case, and every row needs the key of --key", async () => {
    const options = { idField: "order", keyField: "account", numbers: ["cents"] };
    const row = '{"ORDER":"o1","Account":"anna","CENTS":5}';
    for (const content of ["ORDER,Account,CENTS\no1,anna,5", row])
      expect(await read(content, options)).toEqual([{ ...task("o1", row), key: "anna" }]);
    expect(await read("order,account,cents\no1,,5", options)).toContain('line 2: "account": expected a key, got ""');
    expect(await read("order,cents\no1,5", options)).toContain('the column "account" (--key)');
  });
});

describe("limits", () => {
  test.each([
    ['{"value":1}\n{"id":"', "x", {}, "line 2: expected a JSON value of at most 16777216 characters"],
    ['{"value":', "[", {}, "line 1: expected at most 1000 levels of nesting"],
    ["", "x", {}, "line 1: expected a JSON object or array"],
    ['id\n"', "x", BY_ID, "line 2: expected a row of at most 16777216 characters"],
    ["id,a\n", ",", BY_ID, "line 2: expected at most 16384 columns"],
  ])("%j and then %j without end is refused", async (start, fill, options, cause) => {
    async function* endless(): AsyncGenerator<Buffer> {
      yield Buffer.from(start);
      for (const chunk = Buffer.alloc(65_536, fill); ;) yield chunk;
    }
    await expect(Array.fromAsync(parseTasks(endless(), "f", { ...DEFAULTS, ...options }))).rejects.toThrow(cause);
  });

  test("an id that is too long is refused, and not shown", async () => {
    const found = await read(`{"value":1,"id":"${"é".repeat(600_000)}"}`);
    expect(found).toBe('f, line 1: "id": expected at most 1048576 bytes, got 1200000');
  });
});

test("a missing file and a folder are errors with the path", async () => {
  for (const path of [join(import.meta.dir, "missing"), import.meta.dir])
    await expect(Array.fromAsync(readTasks(path, DEFAULTS))).rejects.toThrow(`${path} cannot be read`);
});

describe("--id with the keys of a task", () => {
  const RUN_AT = '"runAt":"2031-01-01T00:00:00Z"';

  /** The warnings and the tasks, in the order in which they come. */
  async function eventsOf(content: string, idField: string): Promise<string[]> {
    const events: string[] = [];
    async function* chunks(): AsyncGenerator<Buffer> {
      yield Buffer.from(content);
    }
    const options = { ...DEFAULTS, idField, warn: (text: string) => void events.push(text) };
    for await (const _ of parseTasks(chunks(), "f", options)) events.push("task");
    return events;
  }

  test.each([
    [`{"id":"a",${RUN_AT},"value":1}{"id":"b",${RUN_AT},"value":2}`, "id", /"runAt" does not delay it/],
    [`[{${RUN_AT},"value":{"order":"a"}},{"value":{"order":"b"}}]`, "value.order", /\("runAt", "value"\)/],
    ['{"order":"a","key":"k","text":"x"}{"order":"b","text":"y"}', "order", /is the payload; .* without --id/],
    ["id,runAt,value\na,2031-01-01,x\nb,2031-01-01,y\n", "id", /^f, line 2: .*does not delay/],
  ])("%p gets one warning, before its first task", async (content, idField, warning) => {
    expect(await eventsOf(content, idField)).toEqual([expect.stringMatching(warning), "task", "task"]);
  });

  test.each(['{"id":"a"}', '{"id":"a","value":5,"account":"anna"}', "id,text\na,hello\n"])(
    "%p gets none",
    async (content) => expect(await eventsOf(content, "id")).toEqual(["task"]),
  );
});
