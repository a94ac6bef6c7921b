# Generated from deploy/prometheus/rules by `npm run generate`. Do not edit.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: muster-recording
spec:
  groups:
    - name: muster-recording
      interval: 60s
      rules:
        - record: fleet:muster_queue_ready:max
          expr: max by (priority) (muster_queue_ready)
        - record: fleet:agent_registry_size:max
          expr: max by (status) (agent_registry_size)
        - record: fleet:muster_dead_letters:max
          expr: max(muster_dead_letters)
        - record: capability:muster_tasks_started:rate5m
          expr: sum by (capability) (rate(muster_tasks_started_total[5m]))
        - record: capability:muster_tasks_completed:rate5m
          expr: sum by (capability) (rate(muster_tasks_completed_total[5m]))
        - record: capability:muster_tasks_retried:ratio5m
          expr: sum by (capability) (rate(muster_tasks_retried_total[5m])) / (sum by (capability) (rate(muster_tasks_started_total[5m])) > 0)
        - record: capability:muster_tasks_dead:increase15m
          expr: |-
            sum by (capability) (
              (muster_tasks_dead_total unless present_over_time(muster_tasks_dead_total[15m] offset 15m))
              or increase(muster_tasks_dead_total[15m])
            )
        - record: capability:muster_tasks_started:increase15m
          expr: |-
            sum by (capability) (
              (muster_tasks_started_total unless present_over_time(muster_tasks_started_total[15m] offset 15m))
              or increase(muster_tasks_started_total[15m])
            )
        - record: priority:muster_task_wait_seconds:p95_5m
          expr: histogram_quantile(0.95, sum by (le, priority) (rate(muster_task_wait_seconds_bucket[5m])))
        - record: capability:muster_task_duration_seconds:p95_5m
          expr: histogram_quantile(0.95, sum by (le, capability) (rate(muster_task_duration_seconds_bucket[5m])))
        - record: action:agent_request_duration_seconds:p95_5m
          expr: histogram_quantile(0.95, sum by (le, action) (rate(agent_request_duration_seconds_bucket[5m])))
        - record: fleet:muster_agent_utilisation:ratio5m
          expr: sum(rate(muster_agent_busy_slot_seconds_total[5m])) / (sum(rate(muster_agent_slot_seconds_total[5m])) > 0)
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: muster-alerts
spec:
  groups:
    - name: muster-platform
      rules:
        - alert: MusterNoManager
          expr: absent(up{job="muster", component="manager"} == 1)
          for: 2m
          labels:
            severity: critical
          annotations:
            summary: No manager is reachable. Task recovery, schedules and republishing have stopped.
            runbook: docs/runbooks.md#musternomanager
        - alert: MusterProcessDown
          expr: up{job="muster"} == 0
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: "{{ $labels.instance }} cannot be scraped."
            runbook: docs/runbooks.md#musterprocessdown
        - alert: MusterTargetsAbsent
          expr: absent(up{job="muster", component="api"}) or (absent(up{job="muster", component="agents"}) and on () sum(muster_queue_ready) > 0) or absent(up{job="rabbitmq"}) or absent(up{job="rabbitmq-queues"}) or sum by (job) (up{job="rabbitmq-queues"}) == 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: The service {{ $labels.job }} {{ $labels.component }} has no reachable scrape target.
            runbook: docs/runbooks.md#mustertargetsabsent
        - alert: MusterBrokerUnreachable
          expr: min by (instance) (muster_bus_ready) == 0 and max by (instance) (muster_bus_blocked) == 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: "{{ $labels.instance }} has had no connection to RabbitMQ for a minute."
            runbook: docs/runbooks.md#musterbrokerunreachable
        - alert: MusterBrokerBlocked
          expr: max(muster_bus_blocked) == 1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: RabbitMQ is blocking publishers because of a memory or disk alarm. Submissions are rejected.
            runbook: docs/runbooks.md#musterbrokerblocked
        - alert: MusterStoreUnreachable
          expr: min by (instance) (muster_store_ready) == 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: "{{ $labels.instance }} has had no connection to Redis for a minute."
            runbook: docs/runbooks.md#musterstoreunreachable
        - alert: MusterStoreMemoryHigh
          expr: max(muster_store_memory_ratio) >= 0.75
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: Redis uses {{ $value | humanizePercentage }} of maxmemory. From 90%, new submissions are refused.
            runbook: docs/runbooks.md#musterstorememoryhigh
        - alert: MusterStoreFull
          expr: max(muster_store_memory_ratio) >= 0.9
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: Redis uses {{ $value | humanizePercentage }} of maxmemory, and refuses new submissions.
            runbook: docs/runbooks.md#musterstorefull
        - alert: MusterPostgresUnavailable
          expr: max by (check) (muster_problems{check="PostgreSQL"}) > 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: Managers cannot use PostgreSQL, so workflows wait.
            runbook: docs/runbooks.md#musterpostgresunavailable
        - alert: MusterStoreLostData
          expr: max by (check) (muster_problems{check="store loss"}) > 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: Redis has lost data within the last hour.
            runbook: docs/runbooks.md#musterstorelostdata
        - alert: MusterServerDegraded
          expr: max by (check) (muster_problems{check!~"PostgreSQL|store loss|store memory"}) > 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The check {{ $labels.check }} has found a problem for ten minutes.
            runbook: docs/runbooks.md#musterserverdegraded
        - alert: MusterLoopsFail
          expr: |-
            sum by (loop) (
              (muster_loop_failures_total unless present_over_time(muster_loop_failures_total[10m] offset 10m))
              or increase(muster_loop_failures_total[10m])
            ) > 10
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The background loop {{ $labels.loop }} failed {{ $value | humanize }} times in ten minutes.
            runbook: docs/runbooks.md#musterloopsfail
        - alert: MusterScrapesIncomplete
          expr: |-
            sum by (source) (
              (muster_scrape_failures_total unless present_over_time(muster_scrape_failures_total[10m] offset 10m))
              or increase(muster_scrape_failures_total[10m])
            ) > 3
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: Gauges of {{ $labels.source }} are missing from scrapes, so alerts that use them cannot fire.
            runbook: docs/runbooks.md#musterscrapesincomplete
        - alert: MusterSpansLost
          expr: sum(increase(muster_spans_lost_total[15m])) > 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: Spans are not reaching the trace collector.
            runbook: docs/runbooks.md#musterspanslost
        - alert: MusterStreamsFull
          expr: sum by (instance) (muster_streams_open) / sum by (instance) (muster_streams_allowed) > 0.9
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: "{{ $labels.instance }} is at {{ $value | humanizePercentage }} of its event stream limit."
            runbook: docs/runbooks.md#musterstreamsfull
    - name: muster-work
      rules:
        - alert: MusterNothingStarts
          expr: max by (capability, kind) (muster_tasks_stuck{kind!="no_agent"}) > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: "{{ $value }} tasks of {{ $labels.capability }} make no progress: {{ $labels.kind }}."
            runbook: docs/runbooks.md#musternothingstarts
        - alert: MusterUrgentWorkWaits
          expr: |-
            max by (capability, priority) (
              muster_backlog_oldest_seconds{priority="P0", reason!~"blocked|limited|capability_paused"}
            ) > 30
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: An urgent task (P0) of {{ $labels.capability }} has waited for {{ $value | humanizeDuration }}.
            runbook: docs/runbooks.md#musterurgentworkwaits
        - alert: MusterBacklogGrows
          expr: sum(fleet:muster_queue_ready:max) > 1000 and deriv(sum(fleet:muster_queue_ready:max)[30m:1m]) > 0
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: "{{ $value }} tasks are waiting, and the backlog is growing."
            runbook: docs/runbooks.md#musterbackloggrows
        - alert: MusterTasksDie
          expr: capability:muster_tasks_dead:increase15m > 5 and capability:muster_tasks_dead:increase15m > 0.05 * capability:muster_tasks_started:increase15m
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: "{{ $value | humanize }} tasks of {{ $labels.capability }} failed permanently in 15 minutes, more than 5% of those started."
            runbook: docs/runbooks.md#mustertasksdie
        - alert: MusterRetryStorm
          expr: capability:muster_tasks_retried:ratio5m > 0.5 and capability:muster_tasks_started:rate5m > 0.1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: More than half of the attempts of {{ $labels.capability }} fail and are retried.
            runbook: docs/runbooks.md#musterretrystorm
        - alert: MusterBreakerOpen
          expr: max(muster_breakers_open) > 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: "{{ $value }} circuit breakers have been open for ten minutes. Their tasks are deferred."
            runbook: docs/runbooks.md#musterbreakeropen
        - alert: MusterTriggerStopped
          expr: max(muster_triggers_stopped) > 0
          labels:
            severity: critical
          annotations:
            summary: "Triggers that stopped because their tasks did not fix the failure: {{ $value }}. An operator must intervene."
            runbook: docs/runbooks.md#mustertriggerstopped
        - alert: MusterDeadLettersArrive
          expr: |-
            sum(
              (muster_letters_kept_total unless present_over_time(muster_letters_kept_total[30m] offset 30m))
              or increase(muster_letters_kept_total[30m])
            ) > 20
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: "{{ $value | humanize }} new dead letters in 30 minutes."
            runbook: docs/runbooks.md#musterdeadlettersarrive
        - alert: MusterMessagesUnreadable
          expr: |-
            sum(
              (muster_messages_malformed_total unless present_over_time(muster_messages_malformed_total[1h] offset 1h))
              or increase(muster_messages_malformed_total[1h])
            ) > 0
          labels:
            severity: warning
          annotations:
            summary: A publisher is sending malformed messages.
            runbook: docs/runbooks.md#mustermessagesunreadable
        - alert: MusterNobodyOffers
          expr: max by (capability) (muster_tasks_stuck{kind="no_agent"}) > 0
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: "{{ $value }} tasks are waiting, and no online agent offers {{ $labels.capability }}."
            runbook: docs/runbooks.md#musternobodyoffers
        - alert: MusterSchedulesMissed
          expr: |-
            sum by (schedule) (
              (muster_schedules_skipped_total{reason="missed"} unless present_over_time(muster_schedules_skipped_total{reason="missed"}[1h] offset 1h))
              or increase(muster_schedules_skipped_total{reason="missed"}[1h])
            ) > 0
          labels:
            severity: warning
          annotations:
            summary: The schedule {{ $labels.schedule }} missed occurrences because no manager was running.
            runbook: docs/runbooks.md#musterschedulesmissed
    - name: muster-agents
      rules:
        - alert: MusterAgentsVanish
          expr: |-
            sum(
              (muster_tasks_rescued_total{cause!="handed_back"} unless present_over_time(muster_tasks_rescued_total{cause!="handed_back"}[15m] offset 15m))
              or increase(muster_tasks_rescued_total{cause!="handed_back"}[15m])
            ) > 5
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: "{{ $value | humanize }} tasks were recovered from lost agents."
            runbook: docs/runbooks.md#musteragentsvanish
        - alert: MusterAgentsSilent
          expr: count(max by (agent) (agent_heartbeat_lag_seconds) > 60) > 0
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: "{{ $value }} agents stopped sending heartbeats without shutting down."
            runbook: docs/runbooks.md#musteragentssilent
        - alert: MusterAgentsSaturated
          expr: fleet:muster_agent_utilisation:ratio5m > 0.95 and on () sum(fleet:muster_queue_ready:max) > 100
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: Agent utilization has exceeded 95% for 30 minutes, and tasks are waiting.
            runbook: docs/runbooks.md#musteragentssaturated
        - alert: MusterAgentsStall
          expr: |-
            sum by (instance) (
              (muster_agent_stalls_total unless present_over_time(muster_agent_stalls_total[15m] offset 15m))
              or increase(muster_agent_stalls_total[15m])
            ) > 3
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: Handlers are blocking the event loop of {{ $labels.instance }}.
            runbook: docs/runbooks.md#musteragentsstall
        - alert: MusterRequestsFail
          expr: sum by (action) (rate(agent_request_duration_seconds_count{status!="success"}[10m])) / (sum by (action) (rate(agent_request_duration_seconds_count[10m])) > 0.05) > 0.1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: "{{ $value | humanizePercentage }} of the requests for {{ $labels.action }} fail or time out."
            runbook: docs/runbooks.md#musterrequestsfail
    - name: muster-rabbitmq
      rules:
        - alert: RabbitMQNodeDown
          expr: up{job="rabbitmq"} == 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: RabbitMQ node {{ $labels.instance }} cannot be scraped.
            runbook: docs/runbooks.md#rabbitmqnodedown
        - alert: RabbitMQMemoryHigh
          expr: rabbitmq_process_resident_memory_bytes / rabbitmq_resident_memory_limit_bytes > 0.85
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of the memory limit at which it blocks publishers."
            runbook: docs/runbooks.md#rabbitmqmemoryhigh
        - alert: RabbitMQDiskLow
          expr: rabbitmq_disk_space_available_bytes < 2 * rabbitmq_disk_space_available_limit_bytes
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk space left, and will soon block publishers."
            runbook: docs/runbooks.md#rabbitmqdisklow
