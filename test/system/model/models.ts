import { attemptModel } from "./attempt-model.ts";
import { circleModel } from "./circle-model.ts";
import { coldStartModel } from "./cold-start-model.ts";
import { decisionModel } from "./decision-model.ts";
import { doubtModel } from "./doubt-model.ts";
import { entryModel } from "./entry-model.ts";
import { grantModel } from "./grant-model.ts";
import { journalModel } from "./journal-model.ts";
import { leaseModel } from "./lease-model.ts";
import { deadLetterModel } from "./dead-letter-model.ts";
import { limitModel } from "./limit-model.ts";
import { longStopModel } from "./long-stop-model.ts";
import { mayRunModel } from "./may-run-model.ts";
import { membershipModel } from "./membership-model.ts";
import { memoryModel } from "./memory-model.ts";
import { mergeModel } from "./merge-model.ts";
import type { Model } from "./model.ts";
import { orderModel } from "./order-model.ts";
import { partnerModel } from "./partner-model.ts";
import { positionModel } from "./position-model.ts";
import { restartModel } from "./restart-model.ts";
import { revokeModel } from "./revoke-model.ts";
import { startModel } from "./start-model.ts";
import { successorModel } from "./successor-model.ts";

export const models: readonly Model[] = [
  grantModel,
  membershipModel,
  entryModel,
  mergeModel,
  memoryModel,
  doubtModel,
  restartModel,
  revokeModel,
  leaseModel,
  partnerModel,
  successorModel,
  attemptModel,
  positionModel,
  mayRunModel,
  startModel,
  coldStartModel,
  longStopModel,
  journalModel,
  deadLetterModel,
  circleModel,
  decisionModel,
  limitModel,
  orderModel,
];

export const notModelled: Readonly<Record<string, string>> = {
  R16:
    "Safety needs only the lease check before a start (R9 in the lease model). Pausing and leaving the group decide when " +
    "Kafka moves the partition, which the models allow at any time.",
  R19: "A comparison in the handshake, in one step. It has a test.",
  R21: "A limit only delays. The models contain all runs in which the steps of a partition come late.",
  J1: "It says how the topic is set up. The journal model has one such topic, which loses rows only by a fault (J10).",
  J12:
    "It says which task ids are remembered, and the journal model has one topic. The simulation checks it as an " +
    "invariant, which finds the mutation j12-share.",
  J13:
    "No model has the journal offset that a copy names, or the set of open copies. The simulation checks it as an " +
    "invariant, which finds the mutation j13-window-only.",
};
