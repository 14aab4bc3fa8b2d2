import { test } from "bun:test";
import { expectExactThroughDeploys } from "./deploys.ts";

test("on Kafka, the day's counts are exact through a rolling deploy and a stop of all nodes", () =>
  expectExactThroughDeploys(false));
