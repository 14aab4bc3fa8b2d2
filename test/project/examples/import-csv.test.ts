import { expect, test } from "bun:test";
import { readRows } from "../../../examples/import/src/csv.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";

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
  ["a header cell of two lines", `Title\n${CLEAN.replace("name\n", 'name,"Last\norder"\n')}`],
  ["a second byte order mark", CLEAN.replace("zoe@", '\uFEFF"email","name"\nzoe@')],
  ["its header twice", CLEAN.replace("zoe@", "email,name\nzoe@")],
])("a file with %s has the same customers", (_, file) => {
  expect(read(file)).toMatchObject(CUSTOMERS);
});

test.each([
  ["a valid U+FFFD", "email,name", "Zo\uFFFD"],
  ["a postal address", "email,name", "Ann\n1 Main St, Rome"],
  ["a second address", "email,name", "Ann\nann@b.org"],
  ["a whole row, below a quoted header", '"email","name"', "Ann\nc@b.org,Cy"],
])("a cell with %s is read", (_, header, name) => {
  expect(read(`${header}\na@b.org,"${name}"`)).toEqual([{ line: 2, email: "a@b.org", name }]);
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
  ["has Latin-1 below a valid U+FFFD", Buffer.from([...Buffer.from("email,name\na@b.org,\uFFFD\n"), 0xeb]), /line 3:/],
  [
    "joins two orders of columns",
    "email,name,city\na@b.org,Ann,Rome\nemail,city,name\nc@b.org,Oslo,Cy",
    /line 3:.*header/,
  ],
  ["joins a table without names", "email,name\na@b.org,Ann\nemail,city\nc@b.org,Oslo", /line 3:.*header/],
  ["has two stray quotes", 'email,name\na@b.org,"Ann\nc@b.org,Cy"\n', /line 2: expected one row.*line 3/],
  ["has stray quotes far apart", 'name; email\n"Ann; a@b.org\n\nBo; b@b.org\nCy"; c@b.org', /line 2:.*line 5/],
  ["has stray quotes around an invalid row", 'email,name\na@b.org,"Ann\nnone,Cy"', /line 2: expected one row/],
  ["has a stray quote in its header", 'email,name,"note\na@b.org,Ann,27"\nc@b.org,Cy,', /expected a header/],
  ["has an open quote", 'email,name\na@b.org,"Doe\nc@b.org,"Roe, Jo"\n', /Quote.*line 3/],
])("a file that %s is refused with the cause", (_, file, message) => {
  expect(() => read(file)).toThrow(message);
});

alsoInNodejs(import.meta.path);
