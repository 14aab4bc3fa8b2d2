# Unit tests of deploy/alerts.yaml: `promtool test rules alerts.test.yaml`. `AxN` is the value A for N more steps.
rule_files: [../../../deploy/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: an election does not fire; a cell whose nodes are all gone does, beside a cell that is well
    interval: 1m
    input_series:
      - series: 'vouch_node_info{job="vouch", instance="a", cell="shop", node="a"}'
        values: 1x20 stale
      - series: 'vouch_cell_info{job="vouch", instance="a", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x20 stale
      - series: 'vouch_node_info{job="vouch", instance="b", cell="shop", node="b"}'
        values: 1x20 stale
      - series: 'vouch_cell_info{job="vouch", instance="b", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x20 stale
      - series: 'vouch_node_info{job="vouch", instance="c", cell="other", node="c"}'
        values: 1x40
      - series: 'vouch_cell_info{job="vouch", instance="c", cell="other", group_id="vouch", cell_uuid="other"}'
        values: 1x40
      - series: 'vouch_in_sync_size{job="vouch", instance="a"}'
        values: 2x9 stale
      - series: 'vouch_in_sync_size{job="vouch", instance="b"}'
        values: _x11 2x9 stale
      - series: 'vouch_in_sync_size{job="vouch", instance="c"}'
        values: 1x40
    alert_rule_test:
      - alertname: VouchNoLeader
        eval_time: 10m
        exp_alerts: []
      - alertname: VouchNoLeader
        eval_time: 20m
        exp_alerts: []
      - alertname: VouchNoLeader
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: critical, cell: shop, group_id: vouch, job: vouch }
            exp_annotations:
              summary: "No node leads the cell shop, so no task starts."
              action: "Check that the nodes run and reach their coordinator: ZooKeeper, or Kafka. /readyz of each node says what it waits for."
              docs: "docs/operate/troubleshooting.md#a-node-does-not-start-or-waits"

  - name: a node that does not answer fires; one that was scaled in does not, nor does another program
    interval: 1m
    input_series:
      - series: 'vouch_node_info{job="vouch", instance="a", cell="shop", node="a"}'
        values: 1x30
      - series: 'vouch_cell_info{job="vouch", instance="a", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x30
      - series: 'up{job="vouch", instance="a"}'
        values: 1x30
      - series: 'vouch_node_info{job="vouch", instance="b", cell="shop", node="b"}'
        values: 1x9 stale
      - series: 'vouch_cell_info{job="vouch", instance="b", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x9 stale
      - series: 'up{job="vouch", instance="b"}'
        values: 1x9 0x20
      - series: 'vouch_node_info{job="vouch", instance="c", cell="shop", node="c"}'
        values: 1x9 stale
      - series: 'vouch_cell_info{job="vouch", instance="c", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x9 stale
      - series: 'up{job="vouch", instance="c"}'
        values: 1x9 stale
      - series: 'up{job="vouch", instance="postgres"}'
        values: 0x30
    alert_rule_test:
      - alertname: VouchNodeDown
        eval_time: 13m
        exp_alerts: []
      - alertname: VouchNodeDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, cell: shop, job: vouch, instance: b }
            exp_annotations:
              summary: "The node at b of the cell shop is down, or does not get through its start."
              action: "Read the end of its log, and start it again. With fewer nodes than --min-in-sync, no task starts."
              docs: "docs/operate/troubleshooting.md#a-node-ends"

  - name: an alarm that lasts fires, with the severity and the heading of that alarm
    interval: 1m
    input_series:
      - series: 'vouch_node_info{job="vouch", instance="a", cell="shop", node="a"}'
        values: 1x20
      - series: 'vouch_cell_info{job="vouch", instance="a", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x20
      - series: 'vouch_alarm{job="vouch", instance="a", alarm="verdicts"}'
        values: 0 1 0x18
      - series: 'vouch_alarm{job="vouch", instance="a", alarm="clock"}'
        values: 0x4 1x15
      - series: 'vouch_alarm{job="vouch", instance="a", alarm="truncated"}'
        values: 0x4 1x15
    alert_rule_test:
      - alertname: VouchAlarm
        eval_time: 1m
        exp_alerts: []
      - alertname: VouchAlarm
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, cell: shop, job: vouch, node: a, alarm: clock }
            exp_annotations:
              summary: "The node a of the cell shop has raised the alarm clock."
              action: "Run `vouch status`. It shows the alarm's message, which says what to do."
              docs: "docs/reference/alarms.md#clock"
          - exp_labels: { severity: critical, cell: shop, job: vouch, node: a, alarm: truncated }
            exp_annotations:
              summary: "The node a of the cell shop has raised the alarm truncated."
              action: "Run `vouch status`. It shows the alarm's message, which says what to do."
              docs: "docs/reference/alarms.md#truncated"

  - name: a standstill fires until it ends, unless another node of its own cell works on the topic
    interval: 1m
    input_series:
      - series: 'vouch_node_info{job="vouch", instance="a", cell="shop", node="a"}'
        values: 1x20
      - series: 'vouch_cell_info{job="vouch", instance="a", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x20
      - series: 'vouch_node_info{job="vouch", instance="b", cell="shop", node="b"}'
        values: 1x20
      - series: 'vouch_cell_info{job="vouch", instance="b", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x20
      - series: 'vouch_node_info{job="vouch", instance="c", cell="other", node="c"}'
        values: 1x20
      - series: 'vouch_cell_info{job="vouch", instance="c", cell="other", group_id="vouch", cell_uuid="other"}'
        values: 1x20
      - series: 'vouch_topic_standstill_seconds{job="vouch", instance="a", topic="orders"}'
        values: 0+60x10 0x9
      - series: 'vouch_topic_standstill_seconds{job="vouch", instance="a", topic="videos"}'
        values: 0+60x10 0x9
      - series: 'vouch_topic_standstill_seconds{job="vouch", instance="a", topic="mails"}'
        values: 0+60x10 0x9
      - series: 'vouch_topic_running{job="vouch", instance="b", topic="orders"}'
        values: 0x20
      - series: 'vouch_topic_run_seconds_count{job="vouch", instance="b", topic="orders"}'
        values: 7x20
      - series: 'vouch_topic_running{job="vouch", instance="c", topic="orders"}'
        values: 1x20
      - series: 'vouch_topic_running{job="vouch", instance="b", topic="videos"}'
        values: 1x20
      - series: 'vouch_topic_run_seconds_count{job="vouch", instance="b", topic="mails"}'
        values: 0+1x20
    alert_rule_test:
      - alertname: VouchTopicStandsStill
        eval_time: 1m
        exp_alerts: []
      - alertname: VouchTopicStandsStill
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, cell: shop, group_id: vouch, job: vouch, topic: orders }
            exp_annotations:
              summary: "orders in the cell shop has due tasks, but none runs."
              action: "Run `vouch status`. It says what the oldest task waits for."
              docs: "docs/operate/monitoring.md#a-topic-stands-still"
      - alertname: VouchTopicStandsStill
        eval_time: 11m
        exp_alerts: []

  - name: an old task fires, unless its topic is paused in its own cell
    interval: 1m
    input_series:
      - series: 'vouch_node_info{job="vouch", instance="a", cell="shop", node="a"}'
        values: 1x30
      - series: 'vouch_cell_info{job="vouch", instance="a", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x30
      - series: 'vouch_node_info{job="vouch", instance="c", cell="other", node="c"}'
        values: 1x30
      - series: 'vouch_cell_info{job="vouch", instance="c", cell="other", group_id="vouch", cell_uuid="other"}'
        values: 1x30
      - series: 'vouch_topic_oldest_unfinished_seconds{job="vouch", instance="a", topic="orders"}'
        values: 0+60x30
      - series: 'vouch_topic_oldest_unfinished_seconds{job="vouch", instance="a", topic="mails"}'
        values: 0+60x30
      - series: 'vouch_topic_paused{job="vouch", instance="a", topic="orders"}'
        values: 0x30
      - series: 'vouch_topic_paused{job="vouch", instance="a", topic="mails"}'
        values: 1x30
      - series: 'vouch_topic_paused{job="vouch", instance="c", topic="orders"}'
        values: 1x30
    alert_rule_test:
      - alertname: VouchTasksLate
        eval_time: 15m
        exp_alerts: []
      - alertname: VouchTasksLate
        eval_time: 25m
        exp_alerts:
          - exp_labels: { severity: critical, cell: shop, group_id: vouch, job: vouch, topic: orders }
            exp_annotations:
              summary: "A task of orders in the cell shop has been unfinished for 25m 0s."
              action: "Run `vouch status`. It says where the tasks wait, for what, and whether more nodes would help."
              docs: "docs/operate/sizing.md#throughput"

  - name: a topic fires if most of its attempts fail in the whole cell; an idle topic does not
    interval: 1m
    input_series:
      - series: 'vouch_node_info{job="vouch", instance="a", cell="shop", node="a"}'
        values: 1x30
      - series: 'vouch_cell_info{job="vouch", instance="a", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x30
      - series: 'vouch_node_info{job="vouch", instance="b", cell="shop", node="b"}'
        values: 1x30
      - series: 'vouch_cell_info{job="vouch", instance="b", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x30
      - series: 'vouch_topic_attempts_total{job="vouch", instance="a", topic="webhooks"}'
        values: 0+100x30
      - series: 'vouch_topic_attempts_failed_total{job="vouch", instance="a", topic="webhooks"}'
        values: 0+61x30
      - series: 'vouch_topic_attempts_total{job="vouch", instance="a", topic="orders"}'
        values: 0+10x30
      - series: 'vouch_topic_attempts_failed_total{job="vouch", instance="a", topic="orders"}'
        values: 0+10x30
      - series: 'vouch_topic_attempts_total{job="vouch", instance="b", topic="orders"}'
        values: 0+100x30
      - series: 'vouch_topic_attempts_failed_total{job="vouch", instance="b", topic="orders"}'
        values: 0+0x30
      - series: 'vouch_topic_attempts_total{job="vouch", instance="a", topic="idle"}'
        values: 0+0x30
      - series: 'vouch_topic_attempts_failed_total{job="vouch", instance="a", topic="idle"}'
        values: 0+0x30
    alert_rule_test:
      - alertname: VouchTopicFailing
        eval_time: 5m
        exp_alerts: []
      - alertname: VouchTopicFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, cell: shop, group_id: vouch, job: vouch, topic: webhooks }
            exp_annotations:
              summary: "More than half of the attempts of webhooks in the cell shop fail."
              action: "`vouch failed` shows the errors of dead tasks, and the nodes' logs those of retries. Repair the handler or its service, and pause the topic if that takes long."
              docs: "docs/tasks/retries.md#outages"

  - name: a task that is open for over an hour fires, also through a rebalance, until it is closed
    interval: 1m
    input_series:
      - series: 'vouch_node_info{job="vouch", instance="a", cell="shop", node="a"}'
        values: 1x100
      - series: 'vouch_cell_info{job="vouch", instance="a", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x100
      - series: 'vouch_node_info{job="vouch", instance="b", cell="shop", node="b"}'
        values: 1x100
      - series: 'vouch_cell_info{job="vouch", instance="b", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x100
      - series: 'vouch_letters_oldest_seconds{job="vouch", instance="a", topic="orders", kind="dead"}'
        values: 0x70 stale
      - series: 'vouch_letters_oldest_seconds{job="vouch", instance="a", topic="orders", kind="parked"}'
        values: 0+60x70 stale
      - series: 'vouch_letters_oldest_seconds{job="vouch", instance="b", topic="orders", kind="parked"}'
        values: _x73 4380+60x6 0x20
    alert_rule_test:
      - alertname: VouchFailedTasksOpen
        eval_time: 60m
        exp_alerts: []
      - alertname: VouchFailedTasksOpen
        eval_time: 72m
        exp_alerts:
          - exp_labels: { severity: warning, cell: shop, group_id: vouch, job: vouch, topic: orders, kind: parked }
            exp_annotations:
              summary: "A parked task of orders in the cell shop has waited for a person for 1h 10m 0s."
              action: "`vouch failed orders` shows the errors. Then run the tasks again, or close them."
              docs: "docs/operate/actions.md#run-a-task-again"
      - alertname: VouchFailedTasksOpen
        eval_time: 90m
        exp_alerts: []

  - name: a pause of half a day fires; a shorter one does not
    interval: 4m
    input_series:
      - series: 'vouch_node_info{job="vouch", instance="a", cell="shop", node="a"}'
        values: 1x200
      - series: 'vouch_cell_info{job="vouch", instance="a", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x200
      - series: 'vouch_topic_paused{job="vouch", instance="a", topic="orders"}'
        values: 1x100 0x100
      - series: 'vouch_topic_paused{job="vouch", instance="a", topic="mails"}'
        values: 1x200
    alert_rule_test:
      - alertname: VouchTopicPaused
        eval_time: 6h
        exp_alerts: []
      - alertname: VouchTopicPaused
        eval_time: 13h
        exp_alerts:
          - exp_labels: { severity: warning, cell: shop, group_id: vouch, job: vouch, topic: mails }
            exp_annotations:
              summary: "mails in the cell shop has been paused for 12 hours or more."
              action: "`vouch status` says who paused it, and why."
              docs: "docs/operate/actions.md#during-a-pause"

  - name: a series of crashes fires, also while no node answers; one loss of all nodes does not
    interval: 1m
    input_series:
      - series: 'vouch_node_info{job="vouch", instance="a", cell="shop", node="a"}'
        values: 1x9 stale
      - series: 'vouch_cell_info{job="vouch", instance="a", cell="shop", group_id="vouch", cell_uuid="shop"}'
        values: 1x9 stale
      - series: 'vouch_recent_crashes{job="vouch", instance="a"}'
        values: 3x5 55x3 stale
    alert_rule_test:
      - alertname: VouchNodesCrashing
        eval_time: 5m
        exp_alerts: []
      - alertname: VouchNodesCrashing
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, cell: shop, group_id: vouch, job: vouch }
            exp_annotations:
              summary: "The nodes of the cell shop have crashed 55 times in 10 minutes."
              action: "Read the end of their logs, and look at the memory limit. A task may kill its process."
              docs: "docs/operate/troubleshooting.md#a-node-ends"
