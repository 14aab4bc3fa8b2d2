/** Each measured figure of the README is the manual's, so that neither can be changed alone. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { section, tables } from "./markdown.ts";

const read = (path: string): Promise<string> => Bun.file(join(import.meta.dir, "../../..", path)).text();
const readme = await read("README.md");
const manual = await read("docs/operate/performance.md");

/** The cell in the section's table whose row has `row` as its first cell. */
function cellOf(heading: string, row: string, column: string): string | undefined {
  const [columns, ...rows] = tables(section(manual, heading))[0]!;
  return rows.find(([first]) => first === row)?.[columns!.indexOf(column)];
}

function numbersIn(text: string = ""): string[] {
  return (text.match(/(?<![\w-])\d+([,.]\d+)*(?!\w)/g) ?? []).map((number) => number.replaceAll(",", ""));
}

function numbersOfBullet(name: string): string[] {
  return numbersIn(new RegExp(`^- \\*\\*${name}\\.\\*\\*.*(\\n .*)*`, "m").exec(readme)![0].replace(/\[.*?\)/gs, ""));
}

test.each([
  ["contestant", "The same faults for other consumers"],
  ["figure", "Throughput and latency"],
])("each cell of the README's table by %s is in its row and column of '%s'", (corner, heading) => {
  const [columns, ...rows] = tables(readme).find((table) => table[0]![0] === corner)!;
  for (const row of rows) {
    const expected = columns!.map((column) => numbersIn(cellOf(heading, row[0]!, column)));
    expect(row.map(numbersIn), row[0]).toEqual(expected);
  }
});

test("the README's times of failover are the worst of the manual, with the default coordinator", () => {
  const worst = ["a member", "the leader"].flatMap((node) =>
    numbersIn(cellOf("Failover", `every new task starts, after kill -9 of ${node}`, "worst, Kafka coordinator")),
  );
  expect(numbersOfBullet("Failover")).toEqual(worst);
});

test("the README's wait of interrupted tasks is the manual's, with both coordinators", async () => {
  const crashes = tables(section(await read("docs/operate/recovery.md"), "What a crash costs"))[0]!;
  const waits = crashes.filter(([what]) => what!.endsWith(" is killed")).flatMap((row) => row.slice(2));
  expect([...new Set(waits)]).toEqual([/Interrupted tasks.*?(\d+ s) with default options/s.exec(readme)![1]!]);
});

test("the README's line on memory has the manual's peak, and no other figures than its section", () => {
  const quoted = numbersOfBullet("Memory");
  expect(quoted).toContain(numbersIn(cellOf("Memory and disk", "peak of the whole run", "measured"))[0]!);
  expect(quoted.filter((number) => !numbersIn(section(manual, "Memory and disk")).includes(number))).toEqual([]);
});
