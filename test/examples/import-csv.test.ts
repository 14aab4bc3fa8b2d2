import { expect, test } from "bun:test";
import { readRows } from "../../examples/import/src/csv.ts";

const CLEAN = 'email,name\njane@example.org,"Doe, Jane"\nzoe@example.org,Zoë\n';
const CUSTOMERS = [
  { email: "jane@example.org", name: "Doe, Jane" },
  { email: "zoe@example.org", name: "Zoë" },
];

const read = (file: string | Buffer) => readRows(Buffer.from(file));

test.each<[string, string | Buffer]>([
  ["quotes", CLEAN],
  ["CR line ends", CLEAN.replaceAll("\n", "\r")],
  ["mixed line ends, and none at the end", CLEAN.replace("\n", "\r\n").trimEnd()],
  ["a byte order mark", `\uFEFF${CLEAN}`],
  ["UTF-16", Buffer.from(`\uFEFF${CLEAN}`, "utf16le")],
  ["big-endian UTF-16", Buffer.from(`\uFEFF${CLEAN}`, "utf16le").swap16()],
  ["semicolons", "sep=;\nemail;name\njane@example.org;Doe, Jane\nzoe@example.org;Zoë"],
  ["tabs, and empty cells", "id\temail\tname\n\tjane@example.org\tDoe, Jane\n2\tzoe@example.org\tZoë"],
  ["other columns in another order", '"Name",id,E-Mail\n"Doe, Jane",1,jane@example.org\nZoë,2,zoe@example.org'],
  ["a title, and empty rows", `Buyers of 27" screens\n\n${CLEAN.replaceAll("\n", "\n,\n \n")}`],
  ["spaces around cells", 'email , name\n jane@example.org , "Doe, Jane" \nzoe@example.org, Zoë '],
  ["a separator after each row", CLEAN.replaceAll("\n", ",\n")],
  ["its header twice", CLEAN.replace("zoe@", "email,name\nzoe@")],
])("a file with %s has the same customers", (_, file) => {
  expect(read(file)).toMatchObject(CUSTOMERS);
});

test("a row has the line in which it begins", () => {
  const rows = read('Title\r\nemail,name\r\n\r\na@example.org,"A\r\nB"\r\nc@example.org,C');
  expect(rows.map(({ line }) => line)).toEqual([4, 6]);
});

test.each(["email,name\na@b.org,Doe, Jane", "email,name,\na@b.org,Doe, Jane", "email,name,note\na@b.org,Doe, Jane,"])(
  "a name with a comma and no quotes fails, and is not cut off: %j",
  (file) => expect(read(file)).toEqual([{ line: 2, error: expect.stringContaining("needs quotes") }]),
);

test.each<[string, string | Buffer, RegExp]>([
  ["is empty", "", /expected a header/],
  ["has a customer above its header", `ann@example.org,Ann\n${CLEAN}`, /expected a header.*got "ann@/],
  ["has a column twice", "email,name,name\n", /one "name"/],
  ["is in Latin-1", Buffer.from(CLEAN, "latin1"), /line 3: expected text in UTF-8/],
  ["has an open quote", 'email,name\na@b.org,"Doe\nc@b.org,"Roe, Jo"\n', /Quote.*line 3/],
])("a file that %s is refused with the cause", (_, file, message) => {
  expect(() => read(file)).toThrow(message);
});
