// Generated from src by `npm run generate`; do not edit it here.
/* oxlint-disable */
const entry = require("./library.cjs").load.index();
exports.ConfigurationError = entry.ConfigurationError;
exports.FailedForGood = entry.FailedForGood;
exports.FencingToken = entry.FencingToken;
exports.NothingHappened = entry.NothingHappened;
exports.OutcomeUnknown = entry.OutcomeUnknown;
exports.Snooze = entry.Snooze;
exports.VouchError = entry.VouchError;
exports.batched = entry.batched;
exports.defineTasks = entry.defineTasks;
exports.httpTasks = entry.httpTasks;
exports.parseJson = entry.parseJson;
exports.runWorker = entry.runWorker;
exports.startNode = entry.startNode;
// For file tracers: startNode and runWorker load this file.
void (() => require("node:fs").readFileSync(require("node:path").join(__dirname, "../bundles/nodejs.cjs")));
