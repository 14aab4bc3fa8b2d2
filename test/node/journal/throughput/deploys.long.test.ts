import { expect, test } from "bun:test";
import type { Throughput } from "../../../../src/admin/api/throughput.ts";
import { PARTITIONS, PaymentCell, TODAY } from "../../../system/releases/cell.ts";
import { expectExactThroughDeploys, totalsOf } from "./deploys.ts";

test("on Kafka, the day's counts are exact through a rolling deploy and a stop of all nodes", () =>
  expectExactThroughDeploys(false));
