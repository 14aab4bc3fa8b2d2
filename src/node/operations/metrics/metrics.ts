/** Serves `GET /metrics` for one node. Each scrape reads the node's status, so metrics cost nothing between scrapes. */
import { VERDICT_BOUNDS_MS } from "../../../core/histogram.ts";
import { ALARM_NAMES } from "../../../admin/api/alarms.ts";
import type { Alarms } from "../alarms/alarms.ts";
import type { Health } from "../alarms/health.ts";
import { histogramText, rowsText } from "./exposition.ts";
import { retryingRows, unresolvedTaskRows, topicHistograms, topicRows, wholeReadRows } from "./topic-metrics.ts";
import { metricRows, type MetricRow, type Series, toRows } from "./metric-rows.ts";
import { type NodeStatus, partitionName } from "../../../admin/api/node-status.ts";

/** The sources of the metrics that exist before the node has started. */
export interface Vitals {
  readonly alarms: Alarms;
  readonly health: Health;
  /** Returns the longest stall of the event loop since the last call. */
  readonly takeLagMaxMs: () => number;
  /** By topic: how often this node has read partition 0 of `<topic>.later` from its start. */
  readonly wholeReads: () => ReadonlyMap<string, number>;
  /** The UUID is "" while the node is starting. */
  readonly cell: () => { readonly name: string; readonly groupId: string; readonly uuid: string };
}

export class NodeMetrics {
  readonly #vitals: Vitals;

  constructor(vitals: Vitals) {
    this.#vitals = vitals;
  }

  scrape(node: NodeStatus | null): string {
    if (node === null) return rowsText(this.#processRows()).join("\n");
    const rows = [
      this.#processRows(),
      ...[metricRows, topicRows, unresolvedTaskRows, retryingRows, partitionRows].map((rowsOf) => rowsOf(node)),
      wholeReadRows(this.#vitals.wholeReads()),
    ];
    return [...rowsText(rows.flat()), verdictHistogram(node), ...topicHistograms(node)].join("\n");
  }

  #processRows(): MetricRow[] {
    const cpu = process.cpuUsage();
    const memory = process.memoryUsage();
    const { alarms, health, takeLagMaxMs } = this.#vitals;
    const raised = new Set(alarms.raised.map(({ alarm }) => alarm));
    const { name: cell, groupId, uuid } = this.#vitals.cell();
    const cellHelp = "Always 1; tells cells of one name apart. A starting node has no UUID yet";
    const alarmHelp = "1 while this alarm is raised; the log and /status say what to do";
    return [
      ...toRows({ vouch_cell_info: [1, cellHelp] }, { cell, group_id: groupId, cell_uuid: uuid }),
      ...toRows({
        process_cpu_seconds_total: [(cpu.user + cpu.system) / 1e6, "CPU time of this process, user and system"],
        process_resident_memory_bytes: [memory.rss, "Resident memory of this process"],
        vouch_heap_bytes: [memory.heapUsed, "Bytes in use on the JavaScript heap"],
        vouch_event_loop_delay_max_seconds: [
          takeLagMaxMs() / 1_000,
          "Longest standstill of the event loop since the last scrape",
        ],
        vouch_event_loop_stalls_total: [
          health.stalls,
          "Standstills of the event loop beyond loopLagAlarmMs: a handler or a check that computes without awaiting",
        ],
        vouch_verdict_p99_seconds: [
          health.verdictP99Ms / 1_000,
          "99 of 100 verdicts of the last minute came within this time, rounded up to a bucket; 0 without any",
        ],
      }),
      ...ALARM_NAMES.flatMap((alarm) => toRows({ vouch_alarm: [raised.has(alarm), alarmHelp] }, { alarm })),
    ];
  }
}

function verdictHistogram({ core }: NodeStatus): string {
  return histogramText(
    "vouch_verdict_seconds",
    "Time from a question of this node to the leader until its verdicts, one count per batch; a leader also asks itself",
    VERDICT_BOUNDS_MS,
    [core.verdicts],
  );
}

function partitionRows({ core, topics }: NodeStatus): MetricRow[] {
  return core.partitions.flatMap(({ pid, logEnd, position, watermark, paused, stopped }) => {
    const [topic = "", partition = ""] = partitionName(topics, pid).split("/");
    const series: Series = {
      vouch_commit_lag: [Math.max(0, logEnd - position), "Offsets between the log's end and the committed one"],
      vouch_watermark: [watermark, "Every offset below it is committed by the cell"],
      vouch_partition_paused: [paused, "1 while the partition is paused by a limit"],
      vouch_partition_stopped: [stopped !== "", "1 when an alarm stopped the partition"],
    };
    return toRows(series, { topic, partition });
  });
}
