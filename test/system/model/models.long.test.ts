import { describe, expect, test } from "bun:test";
import { problemOf } from "./model.ts";
import { models } from "./models.ts";

for (const { name, claims } of models) {
  describe(`${name} model`, () => {
    for (const claim of claims)
      if (claim.isLarge) test(claim.title, () => expect(problemOf(claim, claim.run())).toBeUndefined());
  });
}
