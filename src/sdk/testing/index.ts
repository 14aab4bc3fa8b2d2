/** `vouch/test`: a cell for the tests of task modules, in Bun and in Node.js. */
export { startTestCell, type TestCell, type TestCellOptions, type TestSendOptions } from "./test-cell.ts";
export { createTestContext } from "./test-context.ts";
export type { FollowUp, TaskOutcome, TaskResult } from "./outcome.ts";
