// Generated from src by `npm run generate`; do not edit it here.
/* oxlint-disable */
const entry = require("./library.cjs").load.test();
exports.createTestContext = entry.createTestContext;
exports.startTestCell = entry.startTestCell;
