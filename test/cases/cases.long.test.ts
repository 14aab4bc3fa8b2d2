import { cases, gateCases } from "./list.ts";
import { testSmallCases } from "./small-cases.ts";

testSmallCases(
  cases.filter((one) => one.small !== undefined && !gateCases.includes(one)),
  { timed: true },
);
