import { expect, test } from "bun:test";
import { chooseInspector, inspectOptions } from "../../../src/cli/dev/inspector.ts";
import { loadOptions } from "../../../src/config/load.ts";

function choose(flags: string, BUN_INSPECT = ""): string {
  const sources = { argv: flags.split(" "), environment: { BUN_INSPECT }, positionals: ["[tasks.ts…]"] };
  const { values, violations } = loadOptions(inspectOptions, sources);
  const chosen = chooseInspector(values, sources.environment);
  return (
    violations[0] ?? (chosen === null ? "none" : `${chosen.flag} ${chosen.url.replace(/[\da-f-]{36}$/, "RANDOM")}`)
  );
}

test.each([
  ["tasks.ts", "", "none"],
  ["--inspect tasks.ts", "", "inspect ws://localhost:6499/RANDOM"],
  ["--inspect=4000", "5000", "inspect ws://localhost:4000/RANDOM"],
  ["--inspect-wait=4000/vouch", "", "inspect-wait ws://localhost:4000/vouch"],
  ["--inspect-brk=/vouch", "", "inspect-brk ws://localhost:6499/vouch"],
  ["--inspect=127.0.0.1", "", "inspect ws://127.0.0.1:6499/RANDOM"],
  ["--inspect=[::1]:0/", "", "inspect ws://[::1]:0/"],
  ["tasks.ts", "ws://localhost:4000/a?break=1", "inspect-brk ws://localhost:4000/a"],
  ["tasks.ts", "ws+unix:///tmp/a.sock?wait=1", "inspect-wait ws+unix:///tmp/a.sock"],
])("%p with BUN_INSPECT=%p means %p", (flags, variable, meaning) => {
  expect(choose(flags, variable)).toBe(meaning);
});

test.each(["70000", "localhost:port", "http://localhost:4000"])("the address %p is refused", (address) => {
  const refusal = `expected a port, or an address such as localhost:6499/vouch, got "${address}"`;
  expect(choose(`--inspect=${address}`)).toBe(`--inspect: ${refusal}`);
  expect(() => choose("tasks.ts", address)).toThrow(`BUN_INSPECT: ${refusal}`);
});

test("two of the flags are refused", () => {
  expect(() => choose("--inspect=4000 --inspect-brk")).toThrow("expected one of them");
});
