// Generated from src by `npm run generate`; do not edit it here.
/* oxlint-disable */
export {
  createTestContext,
  startTestCell,
  type FollowUp,
  type TaskOutcome,
  type TaskResult_2 as TaskResult,
  type TestCell,
  type TestCellOptions,
  type TestSendOptions,
} from "./library.cjs";
