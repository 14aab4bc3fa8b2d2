/** The two examples in each command's `--help`. `test/cli/help` runs each of them in a shell. */

export type Example = readonly [purpose: string, commandLine: string];

const KAFKA = "--kafka-brokers kafka:9092 --kafka-group-id billing";

export const EXAMPLES: Readonly<Record<string, readonly [Example, Example]>> = {
  demo: [
    ["Kill a node while tasks run, and count their effects", "vouch demo --tasks 2000"],
    ["The same on two nodes, with nothing killed", "vouch demo --tasks 200 --nodes 2 --no-faults"],
  ],
  dev: [
    ["Run the tasks of a module", "vouch dev tasks.ts"],
    ["Run one task at a time, in another folder", "vouch dev tasks.ts --concurrency 1 --data-dir scratch"],
  ],
  produce: [
    ["Send one task", `echo '{"id":"order-1","value":{"cents":500}}' | vouch produce payments`],
    ["Send each row of a file, to run in an hour", "vouch produce payments orders.csv --id order --at 1h"],
  ],
  rehearse: [
    ["Try the check with one sample task", `vouch rehearse tasks.ts --payload '{"order":"{{id}}"}'`],
    ["In CI, with samples from a file", "vouch rehearse tasks.ts --samples samples.jsonl --yes"],
  ],
  run: [
    ["One node, without servers", "vouch run tasks.ts --data-dir data --single-node"],
    ["A node of a new cell on Kafka", `vouch run tasks.ts ${KAFKA}`],
  ],
  build: [
    ['Compile to machine code; then start "./worker run"', "vouch build tasks.ts --outfile worker"],
    ["One file too, but with the JIT", "vouch build tasks.ts --outfile worker --no-aot"],
  ],
  doctor: [
    ["Check everything before the first start", `vouch doctor tasks.ts ${KAFKA}`],
    ["Write a script that creates the topics and ACLs", "vouch doctor tasks.ts --env-file node.env --print > setup.sh"],
  ],
  health: [
    ["As a liveness probe", "vouch health"],
    ["As a readiness probe", "vouch health --ready"],
  ],
  recover: [
    ["See the plan", "vouch recover tasks.ts --env-file node.env"],
    ["Carry it out", "vouch recover tasks.ts --env-file node.env --yes"],
  ],
  "move-cell": [
    ["Name the servers", "vouch move-cell --kafka-brokers kafka:9092 --zookeeper zookeeper:2181"],
    ["Take the variables of a node", "vouch move-cell --env-file node.env"],
  ],
  status: [
    ["Is all well? Asks the node on this machine", "vouch status"],
    ["Ask another node, for a script", "vouch status --node http://n1:7480 --json"],
  ],
  task: [
    ["What became of this task?", "vouch task order-1"],
    ["And of the record in partition 0 at offset 2?", "vouch task payments:0:2"],
  ],
  list: [
    ["What runs now?", "vouch list payments --state running"],
    ["The tasks of one customer", "vouch list payments --key acme"],
  ],
  history: [
    ["What ended in the last 15 minutes?", "vouch history payments --since 15m"],
    ["The last 20 tasks that died or were parked", "vouch history --outcome dead,parked --limit 20"],
  ],
  failed: [
    ["What has failed, and what repairs it?", "vouch failed"],
    ["The same for one topic, for a script", "vouch failed payments --json"],
  ],
  rerun: [
    ["See which tasks with this error would run", 'vouch rerun payments --error "HTTP 401" --dry-run'],
    ["Run a parked task that you know had no effect", "vouch rerun mails mail-1 --did-not-happen"],
  ],
  replay: [
    ["See which tasks of the last minute would run again", "vouch replay payments --since 1m --until now --dry-run"],
    ["Run one task again, unless its check finds the effect", "vouch replay payments order-1"],
  ],
  close: [
    ["The mail was sent after all", 'vouch close mails mail-2 --happened --why "in the log of the provider"'],
    ["Give up the tasks with this error", 'vouch close payments --error "card declined" --did-not-happen'],
  ],
  cancel: [
    ["Cancel one task", 'vouch cancel payments order-2 --why "the order was withdrawn"'],
    ["See what would be cancelled for one customer", "vouch cancel payments --waiting --key acme --dry-run"],
  ],
  abort: [
    ["Stop a task that hangs", "vouch abort mails mail-1"],
    ["The same, with a reason for the journal", 'vouch abort mails mail-2 --why "the server does not answer"'],
  ],
  reschedule: [
    ["Run a delayed task in two hours", "vouch reschedule payments order-2 --run-at 2h"],
    ["Run it at once", "vouch reschedule payments order-3 --now"],
  ],
  trigger: [
    ["Make up for a missed run, unless it has succeeded", "vouch trigger payouts nightly --at 2026-12-24T03:00Z"],
    ["See what an extra run would do", "vouch trigger payouts nightly --dry-run"],
  ],
  pause: [
    ["Start no more tasks of a topic", 'vouch pause payments --why "the bank is down"'],
    ["The same from a script", 'vouch pause mails --why "migration" --by deploy-script --json'],
  ],
  resume: [
    ["Let the tasks start again", "vouch resume payments"],
    ["The same, under another name in the journal", "vouch resume mails --by deploy-script"],
  ],
  limit: [
    ["At most 10 starts per second, and 4 tasks at a time", "vouch limit payments --per-second 10 --concurrency 4"],
    ["Remove that limit", "vouch limit payments --clear"],
  ],
};
