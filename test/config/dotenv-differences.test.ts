import { parseEnv } from "node:util";
import { expect, test } from "bun:test";
import { namesReadDifferently } from "../../src/config/dotenv-differences.ts";

const namesIn = (content: string) => namesReadDifferently(content, parseEnv(content));

test.each([
  ['A="{"a":"b"}"\nB=2', ["A"]],
  ["A='it's'", ["A"]],
  ["export A=`a`b`", ["A"]],
  ['A="x" y', ["A"]],
  ["A='dir\\'", ["A"]],
  ["A='dir\\'\nB=1\nC='x'\nD=2", ["A", "B", "C"]],
  ['A="dir\\"\nB="x"', ["A", "B"]],
  ['A="open\nB="x"', ["A", "B"]],
  ['A="{\n  "a": "b"\n}"\nB=1', ["A"]],
  ["A=x\u00a0\n\u00a0B=1", ["A", "B"]],
])("Bun and dotenv differ on %j", (content, names) => {
  expect(namesIn(content)).toEqual(names);
});

test.each([
  'A=\'{"a":"b"}\'\nB={"a":"b"}\nC=`it\'s "x"`',
  "A=dir\\\nB='x'",
  'A="a\\"b"\nB="one\\ntwo"\nC="one\ntwo=2\n"',
  'A=a#b\nB="a#b" # "c"\n# C="\nexport D = 1\nE: 2\nF=\nG=""\nH',
  'A="x" y\nA=1',
])("Bun and dotenv agree on %j", (content) => {
  expect(namesIn(content)).toEqual([]);
});

test("a line of a key is not given away as a name", () => {
  expect(namesIn('KEY="-----BEGIN KEY-----\nc2VjcmV0IQ==\n-----END KEY-----";')).toEqual(["KEY"]);
});
