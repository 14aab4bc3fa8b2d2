# Prometheus alerting rules for Vouch. Name this file in `rule_files`, and change the thresholds to fit your tasks.
# Two services can have cells of one name, so the rules also group by `group_id`, `job` and `namespace`.
# They take `cell` and `group_id` from vouch_cell_info.
groups:
  - name: vouch
    rules:
      - alert: VouchNoLeader
        expr: |
          max by (cell, group_id, job, namespace) (
            max_over_time(vouch_cell_info{cell_uuid!=""}[1d])
            # Its leader may be a target of another job.
            unless on (cell_uuid) (vouch_cell_info and on (job, instance) vouch_in_sync_size)
            # It may have been made anew, with another UUID.
            unless on (cell, group_id, job, namespace) (vouch_cell_info and on (job, instance) vouch_in_sync_size)
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "No node leads the cell {{ $labels.cell }}, so no task starts."
          action: "Check that the nodes run and reach their coordinator: ZooKeeper, or Kafka. /readyz of each node says what it waits for."
          docs: "docs/operate/troubleshooting.md#a-node-does-not-start-or-waits"

      # A node that is no longer a target of Prometheus, such as after scaling in, does not count.
      - alert: VouchNodeDown
        expr: |
          max by (cell, job, namespace, instance) (
            (
              # The target has been a node, or has begun to start as one.
              max_over_time(vouch_node_info[1d])
              or on (job, instance) max_over_time(vouch_cell_info[1d])
              # Or its pod has been a node, at another address.
              or on (job, instance) (
                up * on (job, namespace, pod) group_left (cell)
                topk by (job, namespace, pod) (1, max_over_time(vouch_node_info{pod!=""}[1d]))
              )
              # Or it is new in a job that had nodes before, and in which no other program answers. ALERTS remembers it.
              or on (job, instance) (
                (
                  (up unless up offset 5m) and on (job, namespace) max_over_time(vouch_node_info[1d] offset 5m)
                  or on (job, instance) ALERTS{alertname="VouchNodeDown"}
                )
                unless on (job, namespace) (up == 1 unless on (job, instance) (vouch_heap_bytes or vouch_node_info))
              )
            )
            # It is still a target, and no running node. A pod's other ports, such as the peer port, do not count.
            and on (job, instance) (
              up unless on (job, instance) vouch_node_info unless on (job, namespace, pod) vouch_node_info{pod!=""}
            )
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The node at {{ $labels.instance }}{{ with $labels.cell }} of the cell {{ . }}{{ end }} is down, or does not get through its start."
          action: "Read the end of its log, and start it again. With fewer nodes than --min-in-sync, no task starts."
          docs: "docs/operate/troubleshooting.md#a-node-ends"

      # One loss of three nodes does not fire. `max_over_time` bridges the moments in which all nodes are down.
      - alert: VouchNodesCrashing
        expr: |
          max by (cell, group_id, job, namespace) (
            max_over_time(vouch_recent_crashes[2m])
            * on (job, instance) group_left (cell, group_id) max by (cell, group_id, job, instance) (
              max_over_time(vouch_cell_info[2m])
            )
          ) > 3
        labels:
          severity: warning
        annotations:
          summary: "The nodes of the cell {{ $labels.cell }} have crashed {{ $value }} times in 10 minutes."
          action: "Read the end of their logs, and look at the memory limit. A task may kill its process."
          docs: "docs/operate/troubleshooting.md#a-node-ends"

      # The levels are those of the overview: `npm run generate` writes the list of warnings.
      - alert: VouchAlarm
        expr: |
          max by (cell, job, namespace, node, alarm) (
            vouch_alarm * on (job, instance) group_left (cell, node) vouch_node_info
          ) == 1
        for: 2m
        labels:
          severity: '{{ if match "^(calls-lost|clock|coalesce|dedup-window|event-loop|file|foreign-commit|offsets-lost|order|quota|ticks-skipped|topic-settings|trimming|twins-apart|verdicts)$" $labels.alarm }}warning{{ else }}critical{{ end }}'
        annotations:
          summary: "The node {{ $labels.node }} of the cell {{ $labels.cell }} has raised the alarm {{ $labels.alarm }}."
          action: "Run `vouch status`. It shows the alarm's message, which says what to do."
          docs: "docs/reference/alarms.md#{{ $labels.alarm }}"

      # A node knows only its own partitions, so the rule also asks whether any node has worked on the topic.
      - alert: VouchTopicStandsStill
        expr: |
          max by (cell, group_id, job, namespace, topic) (
            vouch_topic_standstill_seconds
            * on (job, instance) group_left (cell, group_id) vouch_cell_info
          ) >= 60
          unless on (cell, group_id, job, namespace, topic) (
            (vouch_topic_running > 0 or increase(vouch_topic_run_seconds_count[2m]) > 0)
            * on (job, instance) group_left (cell, group_id) vouch_cell_info
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.topic }} in the cell {{ $labels.cell }} has due tasks, but none runs."
          action: "Run `vouch status`. It says what the oldest task waits for."
          docs: "docs/operate/monitoring.md#a-topic-stands-still"

      - alert: VouchTasksLate
        expr: |
          max by (cell, group_id, job, namespace, topic) (
            vouch_topic_oldest_unfinished_seconds
            * on (job, instance) group_left (cell, group_id) vouch_cell_info
          ) > 900
          unless on (cell, group_id, job, namespace, topic) (
            vouch_topic_paused
            * on (job, instance) group_left (cell, group_id) vouch_cell_info
          ) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "A task of {{ $labels.topic }} in the cell {{ $labels.cell }} has been unfinished for {{ $value | humanizeDuration }}."
          action: "Run `vouch status`. It says where the tasks wait, for what, and whether more nodes would help."
          docs: "docs/operate/sizing.md#throughput"

      - alert: VouchTopicFailing
        expr: |
          sum by (cell, group_id, job, namespace, topic) (
            rate(vouch_topic_attempts_failed_total[5m])
            * on (job, instance) group_left (cell, group_id) vouch_cell_info
          )
          /
          sum by (cell, group_id, job, namespace, topic) (
            rate(vouch_topic_attempts_total[5m])
            * on (job, instance) group_left (cell, group_id) vouch_cell_info
          ) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "More than half of the attempts of {{ $labels.topic }} in the cell {{ $labels.cell }} fail."
          action: "`vouch failed` shows the errors of dead tasks, and the nodes' logs those of retries. Repair the handler or its service, and pause the topic if that takes long."
          docs: "docs/tasks/retries.md#outages"

      # `max_over_time` bridges a rebalance, in which no node has the series.
      - alert: VouchFailedTasksOpen
        expr: |
          max by (cell, group_id, job, namespace, topic, kind) (
            max_over_time(vouch_letters_oldest_seconds[5m])
            * on (job, instance) group_left (cell, group_id) vouch_cell_info
          ) > 3600
        labels:
          severity: warning
        annotations:
          summary: "A {{ $labels.kind }} task of {{ $labels.topic }} in the cell {{ $labels.cell }} has waited for a person for {{ $value | humanizeDuration }}."
          action: "`vouch failed {{ $labels.topic }}` shows the errors. Then run the tasks again, or close them."
          docs: "docs/operate/actions.md#run-a-task-again"

      - alert: VouchTopicPaused
        expr: |
          max by (cell, group_id, job, namespace, topic) (
            vouch_topic_paused
            * on (job, instance) group_left (cell, group_id) vouch_cell_info
          ) == 1
        for: 12h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.topic }} in the cell {{ $labels.cell }} has been paused for 12 hours or more."
          action: "`vouch status` says who paused it, and why."
          docs: "docs/operate/actions.md#during-a-pause"
