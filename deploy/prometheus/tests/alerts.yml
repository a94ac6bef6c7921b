# Each alert is inactive at first, and then fires. Run: promtool test rules deploy/prometheus/tests/alerts.yml
rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml
evaluation_interval: 1m
tests:
  - name: MusterNoManager
    interval: 1m
    input_series:
      - series: 'up{component="manager",instance="m1:9464",job="muster"}'
        values: '1x5 0x20'
      - series: 'up{component="manager",instance="m2:9464",job="muster"}'
        values: '1x10 0x20'
      - series: 'up{component="agents",instance="a1:9464",job="muster"}'
        values: '1x30'
    alert_rule_test:
      - alertname: MusterNoManager
        eval_time: 10m
        exp_alerts: []
      - alertname: MusterNoManager
        eval_time: 15m
        exp_alerts:
          - exp_labels:
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#musternomanager'
              summary: 'No manager is reachable. Task recovery, schedules and republishing have stopped.'
  - name: MusterProcessDown
    interval: 1m
    input_series:
      - series: 'up{component="agents",instance="agent-1:9464",job="muster"}'
        values: '1x5 0x20'
    alert_rule_test:
      - alertname: MusterProcessDown
        eval_time: 7m
        exp_alerts: []
      - alertname: MusterProcessDown
        eval_time: 15m
        exp_alerts:
          - exp_labels:
              component: 'agents'
              instance: 'agent-1:9464'
              job: 'muster'
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterprocessdown'
              summary: 'agent-1:9464 cannot be scraped.'
  - name: MusterTargetsAbsent
    interval: 1m
    input_series:
      - series: 'up{component="api",instance="p1:9464",job="muster"}'
        values: '1x5 _x20'
      - series: 'up{component="agents",instance="a1:9464",job="muster"}'
        values: '1x30'
      - series: 'up{instance="r1:15692",job="rabbitmq"}'
        values: '1x30'
      - series: 'up{instance="r1:15692",job="rabbitmq-queues"}'
        values: '1x30'
    alert_rule_test:
      - alertname: MusterTargetsAbsent
        eval_time: 3m
        exp_alerts: []
      - alertname: MusterTargetsAbsent
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              component: 'api'
              job: 'muster'
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#mustertargetsabsent'
              summary: 'The service muster api has no reachable scrape target.'
  - name: MusterBrokerUnreachable
    interval: 1m
    input_series:
      - series: 'muster_bus_ready{instance="m1:9464",job="muster",role="broker"}'
        values: '1x5 0x20'
      - series: 'muster_bus_blocked{instance="m1:9464",job="muster",role="broker"}'
        values: '0x25'
    alert_rule_test:
      - alertname: MusterBrokerUnreachable
        eval_time: 5m
        exp_alerts: []
      - alertname: MusterBrokerUnreachable
        eval_time: 10m
        exp_alerts:
          - exp_labels:
              instance: 'm1:9464'
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterbrokerunreachable'
              summary: 'm1:9464 has had no connection to RabbitMQ for a minute.'
  - name: MusterBrokerBlocked
    interval: 1m
    input_series:
      - series: 'muster_bus_blocked{instance="m1:9464",job="muster",role="broker"}'
        values: '0x5 1x20'
    alert_rule_test:
      - alertname: MusterBrokerBlocked
        eval_time: 5m
        exp_alerts: []
      - alertname: MusterBrokerBlocked
        eval_time: 10m
        exp_alerts:
          - exp_labels:
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterbrokerblocked'
              summary: 'RabbitMQ is blocking publishers because of a memory or disk alarm. Submissions are rejected.'
  - name: MusterStoreUnreachable
    interval: 1m
    input_series:
      - series: 'muster_store_ready{instance="m1:9464",job="muster"}'
        values: '1x5 0x20'
    alert_rule_test:
      - alertname: MusterStoreUnreachable
        eval_time: 5m
        exp_alerts: []
      - alertname: MusterStoreUnreachable
        eval_time: 10m
        exp_alerts:
          - exp_labels:
              instance: 'm1:9464'
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterstoreunreachable'
              summary: 'm1:9464 has had no connection to Redis for a minute.'
  - name: MusterStoreMemoryHigh
    interval: 1m
    input_series:
      - series: 'muster_store_memory_ratio{instance="m1:9464",job="muster"}'
        values: '0.5x5 0.8x20'
    alert_rule_test:
      - alertname: MusterStoreMemoryHigh
        eval_time: 5m
        exp_alerts: []
      - alertname: MusterStoreMemoryHigh
        eval_time: 15m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterstorememoryhigh'
              summary: 'Redis uses 80% of maxmemory. From 90%, new submissions are refused.'
  - name: MusterStoreFull
    interval: 1m
    input_series:
      - series: 'muster_store_memory_ratio{instance="m1:9464",job="muster"}'
        values: '0.8x5 0.95x20'
    alert_rule_test:
      - alertname: MusterStoreFull
        eval_time: 5m
        exp_alerts: []
      - alertname: MusterStoreFull
        eval_time: 15m
        exp_alerts:
          - exp_labels:
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterstorefull'
              summary: 'Redis uses 95% of maxmemory, and refuses new submissions.'
  - name: MusterPostgresUnavailable
    interval: 1m
    input_series:
      - series: 'muster_problems{check="PostgreSQL",instance="m1:9464",job="muster"}'
        values: '_x6 1x20'
    alert_rule_test:
      - alertname: MusterPostgresUnavailable
        eval_time: 5m
        exp_alerts: []
      - alertname: MusterPostgresUnavailable
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              check: 'PostgreSQL'
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterpostgresunavailable'
              summary: 'Managers cannot use PostgreSQL, so workflows wait.'
  - name: MusterStoreLostData
    interval: 1m
    input_series:
      - series: 'muster_problems{check="store loss",instance="m1:9464",job="muster"}'
        values: '_x6 1x20'
    alert_rule_test:
      - alertname: MusterStoreLostData
        eval_time: 5m
        exp_alerts: []
      - alertname: MusterStoreLostData
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              check: 'store loss'
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterstorelostdata'
              summary: 'Redis has lost data within the last hour.'
  - name: MusterServerDegraded
    interval: 1m
    input_series:
      - series: 'muster_problems{check="store recovery",instance="m1:9464",job="muster"}'
        values: '_x6 1x20'
    alert_rule_test:
      - alertname: MusterServerDegraded
        eval_time: 5m
        exp_alerts: []
      - alertname: MusterServerDegraded
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              check: 'store recovery'
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterserverdegraded'
              summary: 'The check store recovery has found a problem for ten minutes.'
  - name: MusterLoopsFail
    interval: 1m
    input_series:
      - series: 'muster_loop_failures_total{instance="m1:9464",job="muster",loop="rescuer"}'
        values: '0x20 0+5x30'
    alert_rule_test:
      - alertname: MusterLoopsFail
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterLoopsFail
        eval_time: 40m
        exp_alerts:
          - exp_labels:
              loop: 'rescuer'
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterloopsfail'
              summary: 'The background loop rescuer failed 50 times in ten minutes.'
  - name: MusterScrapesIncomplete
    interval: 1m
    input_series:
      - series: 'muster_scrape_failures_total{instance="m1:9464",job="muster",source="counts"}'
        values: '0x20 0+1x30'
    alert_rule_test:
      - alertname: MusterScrapesIncomplete
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterScrapesIncomplete
        eval_time: 40m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
              source: 'counts'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterscrapesincomplete'
              summary: 'Gauges of counts are missing from scrapes, so alerts that use them cannot fire.'
  - name: MusterSpansLost
    interval: 1m
    input_series:
      - series: 'muster_spans_lost_total{instance="m1:9464",job="muster"}'
        values: '0x20 0+100x40'
    alert_rule_test:
      - alertname: MusterSpansLost
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterSpansLost
        eval_time: 55m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterspanslost'
              summary: 'Spans are not reaching the trace collector.'
  - name: MusterStreamsFull
    interval: 1m
    input_series:
      - series: 'muster_streams_open{instance="api1:9464",job="muster",kind="sse"}'
        values: '10x20 300x40'
      - series: 'muster_streams_open{instance="api1:9464",job="muster",kind="websocket"}'
        values: '10x20 175x40'
      - series: 'muster_streams_allowed{instance="api1:9464",job="muster"}'
        values: '500x60'
    alert_rule_test:
      - alertname: MusterStreamsFull
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterStreamsFull
        eval_time: 35m
        exp_alerts:
          - exp_labels:
              instance: 'api1:9464'
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterstreamsfull'
              summary: 'api1:9464 is at 95% of its event stream limit.'
  - name: MusterNothingStarts
    interval: 1m
    input_series:
      - series: 'muster_tasks_stuck{capability="export",instance="m1:9464",job="muster",kind="hung"}'
        values: '_x20 5x40'
      - series: 'muster_tasks_stuck{capability="export",instance="m2:9464",job="muster",kind="hung"}'
        values: '_x20 5x40'
      - series: 'muster_tasks_stuck{capability="mial",instance="m1:9464",job="muster",kind="no_agent"}'
        values: '1x60'
      - series: 'muster_tasks_started_total{capability="build",instance="a1:9464",job="muster",priority="P2"}'
        values: '0+10x60'
    alert_rule_test:
      - alertname: MusterNothingStarts
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterNothingStarts
        eval_time: 26m
        exp_alerts:
          - exp_labels:
              capability: 'export'
              kind: 'hung'
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#musternothingstarts'
              summary: '5 tasks of export make no progress: hung.'
  - name: MusterUrgentWorkWaits
    interval: 1m
    input_series:
      - series: 'muster_backlog_oldest_seconds{capability="export",instance="m1:9464",job="muster",priority="P0",reason="agents_full"}'
        values: '_x20 0+60x40'
      - series: 'muster_backlog_oldest_seconds{capability="build",instance="m1:9464",job="muster",priority="P2",reason="agents_full"}'
        values: '0+60x60'
      - series: 'muster_backlog_oldest_seconds{capability="refund",instance="m1:9464",job="muster",priority="P0",reason="blocked"}'
        values: '0+60x60'
    alert_rule_test:
      - alertname: MusterUrgentWorkWaits
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterUrgentWorkWaits
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              capability: 'export'
              priority: 'P0'
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterurgentworkwaits'
              summary: 'An urgent task (P0) of export has waited for 10m 0s.'
  - name: MusterBacklogGrows
    interval: 1m
    input_series:
      - series: 'muster_queue_ready{instance="m1:9464",job="muster",priority="P2"}'
        values: '2000x40 2000+50x40 4000x20'
    alert_rule_test:
      - alertname: MusterBacklogGrows
        eval_time: 39m
        exp_alerts: []
      - alertname: MusterBacklogGrows
        eval_time: 85m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterbackloggrows'
              summary: '4000 tasks are waiting, and the backlog is growing.'
  - name: MusterTasksDie
    interval: 1m
    input_series:
      - series: 'muster_tasks_dead_total{capability="build",instance="a1:9464",job="muster",reason="attempts_exhausted"}'
        values: '0x20 0+1x40'
      - series: 'muster_tasks_started_total{capability="build",instance="a1:9464",job="muster",priority="P2"}'
        values: '0+10x60'
    alert_rule_test:
      - alertname: MusterTasksDie
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterTasksDie
        eval_time: 45m
        exp_alerts:
          - exp_labels:
              capability: 'build'
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#mustertasksdie'
              summary: '15 tasks of build failed permanently in 15 minutes, more than 5% of those started.'
  - name: MusterRetryStorm
    interval: 1m
    input_series:
      - series: 'muster_tasks_retried_total{capability="build",instance="a1:9464",job="muster"}'
        values: '0x20 0+45x40'
      - series: 'muster_tasks_started_total{capability="build",instance="a1:9464",job="muster",priority="P2"}'
        values: '0+60x60'
    alert_rule_test:
      - alertname: MusterRetryStorm
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterRetryStorm
        eval_time: 50m
        exp_alerts:
          - exp_labels:
              capability: 'build'
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterretrystorm'
              summary: 'More than half of the attempts of build fail and are retried.'
  - name: MusterBreakerOpen
    interval: 1m
    input_series:
      - series: 'muster_breakers_open{instance="m1:9464",job="muster"}'
        values: '0x10 2x30'
      - series: 'muster_breakers_open{instance="m2:9464",job="muster"}'
        values: '0x10 2x30'
    alert_rule_test:
      - alertname: MusterBreakerOpen
        eval_time: 15m
        exp_alerts: []
      - alertname: MusterBreakerOpen
        eval_time: 30m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterbreakeropen'
              summary: '2 circuit breakers have been open for ten minutes. Their tasks are deferred.'
  - name: MusterTriggerStopped
    interval: 1m
    input_series:
      - series: 'muster_triggers_stopped{instance="m1:9464",job="muster"}'
        values: '0x10 1x10'
      - series: 'muster_triggers_stopped{instance="m2:9464",job="muster"}'
        values: '0x10 1x10'
    alert_rule_test:
      - alertname: MusterTriggerStopped
        eval_time: 5m
        exp_alerts: []
      - alertname: MusterTriggerStopped
        eval_time: 15m
        exp_alerts:
          - exp_labels:
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#mustertriggerstopped'
              summary: 'Triggers that stopped because their tasks did not fix the failure: 1. An operator must intervene.'
  - name: MusterDeadLettersArrive
    interval: 1m
    input_series:
      - series: 'muster_letters_kept_total{capability="build",instance="m1:9464",job="muster",reason="attempts_exhausted"}'
        values: '0x20 0+1x40'
    alert_rule_test:
      - alertname: MusterDeadLettersArrive
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterDeadLettersArrive
        eval_time: 60m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterdeadlettersarrive'
              summary: '30 new dead letters in 30 minutes.'
  - name: MusterMessagesUnreadable
    interval: 1m
    input_series:
      - series: 'muster_messages_malformed_total{instance="m1:9464",job="muster"}'
        values: '0x20 1x40'
    alert_rule_test:
      - alertname: MusterMessagesUnreadable
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterMessagesUnreadable
        eval_time: 25m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#mustermessagesunreadable'
              summary: 'A publisher is sending malformed messages.'
  - name: MusterNobodyOffers
    interval: 1m
    input_series:
      - series: 'muster_tasks_stuck{capability="mial",instance="m1:9464",job="muster",kind="no_agent"}'
        values: '_x20 2x120'
    alert_rule_test:
      - alertname: MusterNobodyOffers
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterNobodyOffers
        eval_time: 120m
        exp_alerts:
          - exp_labels:
              capability: 'mial'
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musternobodyoffers'
              summary: '2 tasks are waiting, and no online agent offers mial.'
  - name: MusterSchedulesMissed
    interval: 1m
    input_series:
      - series: 'muster_schedules_skipped_total{instance="m1:9464",job="muster",reason="overlap",schedule="nightly"}'
        values: '0+1x60'
      - series: 'muster_schedules_skipped_total{instance="m1:9464",job="muster",reason="missed",schedule="nightly"}'
        values: '0x30 1x30'
    alert_rule_test:
      - alertname: MusterSchedulesMissed
        eval_time: 30m
        exp_alerts: []
      - alertname: MusterSchedulesMissed
        eval_time: 40m
        exp_alerts:
          - exp_labels:
              schedule: 'nightly'
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterschedulesmissed'
              summary: 'The schedule nightly missed occurrences because no manager was running.'
  - name: MusterAgentsVanish
    interval: 1m
    input_series:
      - series: 'muster_tasks_rescued_total{capability="build",cause="handed_back",instance="m1:9464",job="muster"}'
        values: '0+10x60'
      - series: 'muster_tasks_rescued_total{capability="build",cause="lease_expired",instance="m1:9464",job="muster"}'
        values: '0x30 0+1x30'
    alert_rule_test:
      - alertname: MusterAgentsVanish
        eval_time: 30m
        exp_alerts: []
      - alertname: MusterAgentsVanish
        eval_time: 50m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musteragentsvanish'
              summary: '15 tasks were recovered from lost agents.'
  - name: MusterAgentsSilent
    interval: 1m
    input_series:
      - series: 'agent_heartbeat_lag_seconds{agent="a1",instance="m1:9464",job="muster"}'
        values: '10x10 100x20'
      - series: 'agent_heartbeat_lag_seconds{agent="a1",instance="m2:9464",job="muster"}'
        values: '10x10 100x20'
    alert_rule_test:
      - alertname: MusterAgentsSilent
        eval_time: 10m
        exp_alerts: []
      - alertname: MusterAgentsSilent
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musteragentssilent'
              summary: '1 agents stopped sending heartbeats without shutting down.'
  - name: MusterAgentsSaturated
    interval: 1m
    input_series:
      - series: 'muster_agent_slot_seconds_total{agent="a1",instance="a1:9464",job="muster"}'
        values: '0+120x80'
      - series: 'muster_agent_busy_slot_seconds_total{agent="a1",instance="a1:9464",job="muster"}'
        values: '0+60x20 1200+120x60'
      - series: 'muster_queue_ready{instance="m1:9464",job="muster",priority="P2"}'
        values: '500x80'
    alert_rule_test:
      - alertname: MusterAgentsSaturated
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterAgentsSaturated
        eval_time: 65m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musteragentssaturated'
              summary: 'Agent utilization has exceeded 95% for 30 minutes, and tasks are waiting.'
  - name: MusterAgentsStall
    interval: 1m
    input_series:
      - series: 'muster_agent_stalls_total{instance="a1:9464",job="muster"}'
        values: '0x20 0+1x20'
    alert_rule_test:
      - alertname: MusterAgentsStall
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterAgentsStall
        eval_time: 35m
        exp_alerts:
          - exp_labels:
              instance: 'a1:9464'
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musteragentsstall'
              summary: 'Handlers are blocking the event loop of a1:9464.'
  - name: MusterRequestsFail
    interval: 1m
    input_series:
      - series: 'agent_request_duration_seconds_count{action="review",instance="a1:9464",job="muster",status="success"}'
        values: '0+60x60'
      - series: 'agent_request_duration_seconds_count{action="review",instance="a1:9464",job="muster",status="timeout"}'
        values: '0x20 0+20x40'
    alert_rule_test:
      - alertname: MusterRequestsFail
        eval_time: 20m
        exp_alerts: []
      - alertname: MusterRequestsFail
        eval_time: 50m
        exp_alerts:
          - exp_labels:
              action: 'review'
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterrequestsfail'
              summary: '25% of the requests for review fail or time out.'
  - name: RabbitMQNodeDown
    interval: 1m
    input_series:
      - series: 'up{instance="rabbitmq-0:15692",job="rabbitmq"}'
        values: '1x5 0x20'
    alert_rule_test:
      - alertname: RabbitMQNodeDown
        eval_time: 5m
        exp_alerts: []
      - alertname: RabbitMQNodeDown
        eval_time: 10m
        exp_alerts:
          - exp_labels:
              instance: 'rabbitmq-0:15692'
              job: 'rabbitmq'
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#rabbitmqnodedown'
              summary: 'RabbitMQ node rabbitmq-0:15692 cannot be scraped.'
  - name: RabbitMQMemoryHigh
    interval: 1m
    input_series:
      - series: 'rabbitmq_process_resident_memory_bytes{instance="rabbitmq-0:15692",job="rabbitmq"}'
        values: '100x10 900x20'
      - series: 'rabbitmq_resident_memory_limit_bytes{instance="rabbitmq-0:15692",job="rabbitmq"}'
        values: '1000x30'
    alert_rule_test:
      - alertname: RabbitMQMemoryHigh
        eval_time: 10m
        exp_alerts: []
      - alertname: RabbitMQMemoryHigh
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              instance: 'rabbitmq-0:15692'
              job: 'rabbitmq'
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#rabbitmqmemoryhigh'
              summary: 'rabbitmq-0:15692 uses 90% of the memory limit at which it blocks publishers.'
  - name: RabbitMQDiskLow
    interval: 1m
    input_series:
      - series: 'rabbitmq_disk_space_available_bytes{instance="rabbitmq-0:15692",job="rabbitmq"}'
        values: '9000000000x10 1073741824x20'
      - series: 'rabbitmq_disk_space_available_limit_bytes{instance="rabbitmq-0:15692",job="rabbitmq"}'
        values: '1000000000x30'
    alert_rule_test:
      - alertname: RabbitMQDiskLow
        eval_time: 10m
        exp_alerts: []
      - alertname: RabbitMQDiskLow
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              instance: 'rabbitmq-0:15692'
              job: 'rabbitmq'
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#rabbitmqdisklow'
              summary: 'rabbitmq-0:15692 has 1GiB of disk space left, and will soon block publishers.'
