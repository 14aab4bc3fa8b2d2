/**
 * `bun run bench history [--rows 5000000] [--rows-per-record 1000] [--json FILE]`: measures how many bytes of a long journal
 * `history` and `task` read, on the embedded log. The old rows are from the last hour, and from three clocks that differ.
 */
import { parseArgs } from "node:util";
import { type Cost, FOLLOWED, LongJournal } from "../../test/support/long-journal.ts";
import { writeReport } from "../harness/report.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const MEGABYTE = 1_000_000;

const { values } = parseArgs({
  options: {
    rows: { type: "string", default: "5000000" },
    "rows-per-record": { type: "string", default: "1000" },
    json: { type: "string" },
  },
});
const say = (text: string): void => void process.stderr.write(`${text}\n`);

const rows = Number(values.rows);
const perRecord = Number(values["rows-per-record"]);
const now = Date.now();
const clocksMs = [0, -2_000, 1_000];
await using journal = await LongJournal.open();
await journal.write({ rows, perRecord, fromMs: now - HOUR, toMs: now - 10 * MINUTE, clocksMs });
await journal.write({ rows: 5, perRecord: 1, fromMs: now - 4 * MINUTE, toMs: now - MINUTE, clocksMs });
say(`${rows} older rows: ${(journal.bytes / MEGABYTE).toFixed(0)} MB`);

const place = { topic: "payments", partition: 0, offset: Math.floor(rows / 12) };
const results = [];
for (const followed of FOLLOWED) {
  const costs: Record<string, Cost> = {
    "history --since 5m": await journal.history(followed, now - 5 * MINUTE, now),
    "history --limit 10": await journal.history(followed, now - HOUR, now, 10),
  };
  // `task` looks only at records that the node has passed.
  if (followed !== "nothing")
    costs["task PLACE"] = await journal.ask(followed, (search) => search.findByPosition(place));
  for (const [command, { tasks, bytes }] of Object.entries(costs)) {
    const megabytes = bytes / MEGABYTE;
    results.push({ command, followed, rows, found: tasks.length, megabytes });
    say(`${command}, the node has read ${followed}: ${megabytes.toFixed(2)} MB for ${tasks.length} found`);
  }
}
await writeReport(values.json, results);
process.stdout.write(`${JSON.stringify({ history: results })}\n`);
