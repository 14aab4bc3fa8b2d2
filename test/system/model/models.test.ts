import { describe, expect, test } from "bun:test";
import { problemOf } from "./model.ts";
import { models, notModelled } from "./models.ts";

for (const { name, claims } of models) {
  describe(`${name} model`, () => {
    for (const claim of claims)
      if (!claim.isLarge) test(claim.title, () => expect(problemOf(claim, claim.run())).toBeUndefined());
  });
}

test("every rule has a counterexample in a model, or a reason why no model covers it", () => {
  const numbered = (letter: string, count: number): string[] =>
    Array.from({ length: count }, (_, k) => letter + (k + 1));
  const shown = models.flatMap(({ claims }) =>
    claims.flatMap(({ without, finds }) => (finds.startsWith("nothing") ? [] : without!)),
  );
  expect([...new Set(shown), ...Object.keys(notModelled)].sort()).toEqual(
    [
      ...numbered("R", 24).filter((_, k) => k + 1 !== 18),
      "R26",
      "R27",
      ...numbered("C", 5),
      ...numbered("J", 14),
    ].sort(),
  );
});
