import { expect, test } from "bun:test";
import { TODAY } from "./cell.ts";
import { releasedTypes, requiredMembersIn } from "./required-members.ts";
import { listedSurface, surfaceOf } from "./surface.ts";

test("every export, key, command, flag, variable, route, field, metric and exit code of a release is still there", async () => {
  const today = await surfaceOf(TODAY);
  expect(listedSurface().filter((entry) => !today.has(entry))).toEqual([]);
});

test("no type of a release has gained a required member", () => {
  const today = requiredMembersIn(TODAY);
  const gained = Object.entries(releasedTypes()).flatMap(([type, members]) =>
    today[type]!.filter((member) => !members.includes(member)).map((member) => `${type}.${member}`),
  );
  expect(gained).toEqual([]);
});
