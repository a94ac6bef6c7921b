# Alerts, each with a section of the same name in docs/runbooks.md: what it means, the first commands, the remedy.
# A counter with labels does not exist before the first count, and increase() of one that appears with N is 0: what was not there in the
# window before counts whole. So does everything when Prometheus itself begins with nothing.
# critical: work stands still, or is about to; somebody should look now. warning: look today.
groups:
  - name: muster-platform
    rules:
      - alert: MusterNoManager
        expr: absent(up{job="muster", component="manager"} == 1)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No manager answers. Tasks of dead agents, schedules and lost messages wait for one.
          runbook: docs/runbooks.md#musternomanager
      - alert: MusterProcessDown
        expr: up{job="muster"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} does not answer on /metrics.'
          runbook: docs/runbooks.md#musterprocessdown
      # A container that is gone takes its target with it: there is no `up` left to be 0. Each job of deploy/compose/prometheus/prometheus.yml.
      # Pools may be scaled to zero, so missing agents count only while tasks wait.
      - alert: MusterTargetsAbsent
        expr: >-
          absent(up{job="muster", component="api"})
          or (absent(up{job="muster", component="agents"}) and on () sum(muster_queue_ready) > 0)
          or absent(up{job="rabbitmq"})
          or absent(up{job="rabbitmq-queues"})
          or sum by (job) (up{job="rabbitmq-queues"}) == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'No container of {{ $labels.job }} {{ $labels.component }} is there to be scraped.'
          runbook: docs/runbooks.md#mustertargetsabsent
      - alert: MusterBrokerUnreachable
        expr: min by (instance) (muster_bus_ready) == 0 and max by (instance) (muster_bus_blocked) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has had no connection to RabbitMQ for a minute.'
          runbook: docs/runbooks.md#musterbrokerunreachable
      - alert: MusterBrokerBlocked
        expr: max(muster_bus_blocked) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: RabbitMQ takes no new messages (memory or disk alarm); submissions are refused.
          runbook: docs/runbooks.md#musterbrokerblocked
      - alert: MusterStoreUnreachable
        expr: min by (instance) (muster_store_ready) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has had no connection to Redis for a minute.'
          runbook: docs/runbooks.md#musterstoreunreachable
      - alert: MusterLoopsFail
        expr: >-
          sum by (loop) (
            (muster_loop_failures_total unless present_over_time(muster_loop_failures_total[10m] offset 10m))
            or increase(muster_loop_failures_total[10m])
          ) > 10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The background loop {{ $labels.loop }} failed {{ $value | humanize }} times in ten minutes.'
          runbook: docs/runbooks.md#musterloopsfail
      - alert: MusterScrapesIncomplete
        expr: >-
          sum by (source) (
            (muster_scrape_failures_total unless present_over_time(muster_scrape_failures_total[10m] offset 10m))
            or increase(muster_scrape_failures_total[10m])
          ) > 3
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Gauges of {{ $labels.source }} are missing from scrapes: what is alerted on may be blind.'
          runbook: docs/runbooks.md#musterscrapesincomplete
      - alert: MusterSpansLost
        expr: sum(increase(muster_spans_lost_total[15m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Spans do not reach their collector.
          runbook: docs/runbooks.md#musterspanslost
      - alert: MusterStreamsFull
        expr: sum by (instance) (muster_streams_open) / sum by (instance) (muster_streams_allowed) > 0.9
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanizePercentage }} of the streams of live events it may have.'
          runbook: docs/runbooks.md#musterstreamsfull

  - name: muster-work
    rules:
      - alert: MusterNothingStarts
        expr: >-
          sum(fleet:muster_queue_ready:max) > 0
          and on () (sum(rate(muster_tasks_started_total[10m])) or on () vector(0)) == 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} tasks wait and none was started for ten minutes.'
          runbook: docs/runbooks.md#musternothingstarts
      - alert: MusterUrgentWorkWaits
        expr: priority:muster_task_wait_seconds:p95_5m{priority="P0"} > 30
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'Urgent tasks (P0) wait {{ $value | humanizeDuration }} before they start.'
          runbook: docs/runbooks.md#musterurgentworkwaits
      - alert: MusterBacklogGrows
        expr: sum(fleet:muster_queue_ready:max) > 1000 and deriv(sum(fleet:muster_queue_ready:max)[30m:1m]) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} tasks wait, and more come than are done.'
          runbook: docs/runbooks.md#musterbackloggrows
      - alert: MusterTasksDie
        expr: >-
          capability:muster_tasks_dead:increase15m > 5
          and capability:muster_tasks_dead:increase15m > 0.05 * capability:muster_tasks_started:increase15m
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value | humanize }} tasks of {{ $labels.capability }} were given up in 15 minutes, more than one in twenty.'
          runbook: docs/runbooks.md#mustertasksdie
      - alert: MusterRetryStorm
        expr: >-
          capability:muster_tasks_retried:ratio5m > 0.5
          and capability:muster_tasks_started:rate5m > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'More than half of the attempts at {{ $labels.capability }} fail and are tried again.'
          runbook: docs/runbooks.md#musterretrystorm
      - alert: MusterBreakerOpen
        expr: max(muster_breakers_open) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} circuit breakers have not closed for ten minutes; their tasks wait.'
          runbook: docs/runbooks.md#musterbreakeropen
      - alert: MusterTriggerStopped
        expr: max(muster_triggers_stopped) > 0
        labels: { severity: critical }
        annotations:
          summary: 'Triggers that stopped, since their tasks did not help: {{ $value }}. A person is needed.'
          runbook: docs/runbooks.md#mustertriggerstopped
      - alert: MusterDeadLettersArrive
        expr: >-
          sum(
            (muster_letters_kept_total unless present_over_time(muster_letters_kept_total[30m] offset 30m))
            or increase(muster_letters_kept_total[30m])
          ) > 20
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value | humanize }} dead letters in half an hour.'
          runbook: docs/runbooks.md#musterdeadlettersarrive
      - alert: MusterMessagesUnreadable
        expr: >-
          sum(
            (muster_messages_malformed_total unless present_over_time(muster_messages_malformed_total[1h] offset 1h))
            or increase(muster_messages_malformed_total[1h])
          ) > 0
        labels: { severity: warning }
        annotations:
          summary: Somebody publishes messages that cannot be read; they are put aside.
          runbook: docs/runbooks.md#mustermessagesunreadable
      - alert: MusterNobodyOffers
        expr: >-
          sum(
            (muster_messages_parked_total unless present_over_time(muster_messages_parked_total[15m] offset 15m))
            or increase(muster_messages_parked_total[15m])
          ) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Messages are parked, because no agent offers their capability.
          runbook: docs/runbooks.md#musternobodyoffers
      - alert: MusterSchedulesMissed
        expr: >-
          sum by (schedule) (
            (muster_schedules_skipped_total{reason="missed"} unless present_over_time(muster_schedules_skipped_total{reason="missed"}[1h] offset 1h))
            or increase(muster_schedules_skipped_total{reason="missed"}[1h])
          ) > 0
        labels: { severity: warning }
        annotations:
          summary: 'Moments of the schedule {{ $labels.schedule }} passed without a manager to see them.'
          runbook: docs/runbooks.md#musterschedulesmissed

  - name: muster-agents
    rules:
      - alert: MusterAgentsVanish
        expr: >-
          sum(
            (muster_tasks_rescued_total{cause!="handed_back"} unless present_over_time(muster_tasks_rescued_total{cause!="handed_back"}[15m] offset 15m))
            or increase(muster_tasks_rescued_total{cause!="handed_back"}[15m])
          ) > 5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value | humanize }} tasks were taken back from agents that vanished.'
          runbook: docs/runbooks.md#musteragentsvanish
      - alert: MusterAgentsSilent
        expr: count(max by (agent) (agent_heartbeat_lag_seconds) > 60) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} agents fell silent without leaving, and have not come back.'
          runbook: docs/runbooks.md#musteragentssilent
      - alert: MusterAgentsSaturated
        expr: fleet:muster_agent_utilisation:ratio5m > 0.95 and on () sum(fleet:muster_queue_ready:max) > 100
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Every slot has been busy for half an hour, and work waits.
          runbook: docs/runbooks.md#musteragentssaturated
      - alert: MusterAgentsStall
        expr: >-
          sum by (instance) (
            (muster_agent_stalls_total unless present_over_time(muster_agent_stalls_total[15m] offset 15m))
            or increase(muster_agent_stalls_total[15m])
          ) > 3
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'Handlers of {{ $labels.instance }} block its event loop.'
          runbook: docs/runbooks.md#musteragentsstall
      - alert: MusterRequestsFail
        expr: >-
          sum by (action) (rate(agent_request_duration_seconds_count{status!="success"}[10m]))
          / (sum by (action) (rate(agent_request_duration_seconds_count[10m])) > 0.05) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests {{ $labels.action }} end in an error or a timeout.'
          runbook: docs/runbooks.md#musterrequestsfail

  - name: muster-rabbitmq
    rules:
      - alert: RabbitMQNodeDown
        expr: up{job="rabbitmq"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'RabbitMQ node {{ $labels.instance }} does not answer.'
          runbook: docs/runbooks.md#rabbitmqnodedown
      - alert: RabbitMQMemoryHigh
        expr: rabbitmq_process_resident_memory_bytes / rabbitmq_resident_memory_limit_bytes > 0.85
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of the memory at which it stops publishers.'
          runbook: docs/runbooks.md#rabbitmqmemoryhigh
      - alert: RabbitMQDiskLow
        expr: rabbitmq_disk_space_available_bytes < 2 * rabbitmq_disk_space_available_limit_bytes
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left, and stops publishers soon.'
          runbook: docs/runbooks.md#rabbitmqdisklow
