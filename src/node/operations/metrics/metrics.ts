/** Serves `GET /metrics` for one node. Each scrape reads the node's status, so metrics cost nothing between scrapes. */
import { VERDICT_BOUNDS_MS } from "../../../core/histogram.ts";
import { ALARM_NAMES } from "../../../admin/api/alarm-names.ts";
import type { Alarms } from "../alarms/alarms.ts";
import type { Health } from "../alarms/health.ts";
import { histogramText, rowsText } from "./exposition.ts";
import { retryingRows, unresolvedTaskRows, topicHistograms, topicRows, wholeReadRows } from "./topic-metrics.ts";
import { counter, gauge, metricRows, type MetricRow } from "./metric-rows.ts";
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
    const cell = this.#vitals.cell();
    return [
      gauge("vouch_cell_info", "Always 1; tells cells of one name apart. A starting node has no UUID yet", 1, {
        cell: cell.name,
        group_id: cell.groupId,
        cell_uuid: cell.uuid,
      }),
      counter("process_cpu_seconds_total", "CPU time of this process, user and system", (cpu.user + cpu.system) / 1e6),
      gauge("process_resident_memory_bytes", "Resident memory of this process", memory.rss),
      gauge("vouch_heap_bytes", "Bytes in use on the JavaScript heap", memory.heapUsed),
      gauge(
        "vouch_event_loop_delay_max_seconds",
        "Longest standstill of the event loop since the last scrape",
        takeLagMaxMs() / 1_000,
      ),
      counter(
        "vouch_event_loop_stalls_total",
        "Standstills of the event loop beyond loopLagAlarmMs: a handler or a check that computes without awaiting",
        health.stalls,
      ),
      gauge(
        "vouch_verdict_p99_seconds",
        "99 of 100 verdicts of the last minute came within this time, rounded up to a bucket; 0 without any",
        health.verdictP99Ms / 1_000,
      ),
      ...ALARM_NAMES.map((alarm) =>
        gauge("vouch_alarm", "1 while this alarm is raised; the log and /status say what to do", raised.has(alarm), {
          alarm,
        }),
      ),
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

function partitionRows(node: NodeStatus): MetricRow[] {
  return node.core.partitions.flatMap((partition) => {
    const [topic = "", number = ""] = partitionName(node.topics, partition.pid).split("/");
    const labels = { topic, partition: number };
    return [
      gauge(
        "vouch_commit_lag",
        "Offsets between the log's end and the committed one",
        Math.max(0, partition.logEnd - partition.position),
        labels,
      ),
      gauge("vouch_watermark", "Every offset below it is committed by the cell", partition.watermark, labels),
      gauge("vouch_partition_paused", "1 while the partition is paused by a limit", partition.paused, labels),
      gauge("vouch_partition_stopped", "1 when an alarm stopped the partition", partition.stopped !== "", labels),
    ];
  });
}
