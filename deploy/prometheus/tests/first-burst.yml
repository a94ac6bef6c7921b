# Alerts must fire on a counter's first burst, for which increase() is 0. Each series is absent for 20 minutes, then
# appears with its final value. Run: promtool test rules deploy/prometheus/tests/first-burst.yml
rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml
evaluation_interval: 1m
tests:
  - name: MusterLoopsFail
    interval: 1m
    input_series:
      - series: 'muster_loop_failures_total{instance="m1:9464",job="muster",loop="rescuer"}'
        values: '_x20 12x60'
    alert_rule_test:
      - alertname: MusterLoopsFail
        eval_time: 19m
        exp_alerts: []
      - alertname: MusterLoopsFail
        eval_time: 26m
        exp_alerts:
          - exp_labels:
              loop: 'rescuer'
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterloopsfail'
              summary: 'The background loop rescuer failed 12 times in ten minutes.'
      # Resolves once the burst has left the alert's window.
      - alertname: MusterLoopsFail
        eval_time: 82m
        exp_alerts: []
  - name: MusterScrapesIncomplete
    interval: 1m
    input_series:
      - series: 'muster_scrape_failures_total{instance="m1:9464",job="muster",source="counts"}'
        values: '_x20 4x60'
    alert_rule_test:
      - alertname: MusterScrapesIncomplete
        eval_time: 19m
        exp_alerts: []
      - alertname: MusterScrapesIncomplete
        eval_time: 26m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
              source: 'counts'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterscrapesincomplete'
              summary: 'Gauges of counts are missing from scrapes, so alerts that use them cannot fire.'
      # Resolves once the burst has left the alert's window.
      - alertname: MusterScrapesIncomplete
        eval_time: 82m
        exp_alerts: []
  - name: MusterTasksDie
    interval: 1m
    input_series:
      - series: 'muster_tasks_dead_total{capability="build",instance="a1:9464",job="muster",reason="attempts_exhausted"}'
        values: '_x20 6x60'
      - series: 'muster_tasks_started_total{capability="build",instance="a1:9464",job="muster",priority="P2"}'
        values: '_x20 100x60'
      # A few dead tasks among many must not fire the alert.
      - series: 'muster_tasks_dead_total{capability="test",instance="a1:9464",job="muster",reason="attempts_exhausted"}'
        values: '_x20 6x60'
      - series: 'muster_tasks_started_total{capability="test",instance="a1:9464",job="muster",priority="P2"}'
        values: '_x20 1000x60'
    alert_rule_test:
      - alertname: MusterTasksDie
        eval_time: 19m
        exp_alerts: []
      - alertname: MusterTasksDie
        eval_time: 28m
        exp_alerts:
          - exp_labels:
              capability: 'build'
              severity: 'critical'
            exp_annotations:
              runbook: 'docs/runbooks.md#mustertasksdie'
              summary: '6 tasks of build failed permanently in 15 minutes, more than 5% of those started.'
      # Resolves once the burst has left the alert's window.
      - alertname: MusterTasksDie
        eval_time: 82m
        exp_alerts: []
  - name: MusterDeadLettersArrive
    interval: 1m
    input_series:
      - series: 'muster_letters_kept_total{capability="build",instance="m1:9464",job="muster",reason="attempts_exhausted"}'
        values: '_x20 21x60'
    alert_rule_test:
      - alertname: MusterDeadLettersArrive
        eval_time: 19m
        exp_alerts: []
      - alertname: MusterDeadLettersArrive
        eval_time: 26m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterdeadlettersarrive'
              summary: '21 new dead letters in 30 minutes.'
      # Resolves once the burst has left the alert's window.
      - alertname: MusterDeadLettersArrive
        eval_time: 82m
        exp_alerts: []
  - name: MusterMessagesUnreadable
    interval: 1m
    input_series:
      - series: 'muster_messages_malformed_total{instance="m1:9464",job="muster"}'
        values: '_x20 1x60'
    alert_rule_test:
      - alertname: MusterMessagesUnreadable
        eval_time: 19m
        exp_alerts: []
      - alertname: MusterMessagesUnreadable
        eval_time: 21m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#mustermessagesunreadable'
              summary: 'A publisher is sending malformed messages.'
      # Resolves once the burst has left the alert's window.
      - alertname: MusterMessagesUnreadable
        eval_time: 82m
        exp_alerts: []
  - name: MusterSchedulesMissed
    interval: 1m
    input_series:
      - series: 'muster_schedules_skipped_total{instance="m1:9464",job="muster",reason="missed",schedule="nightly"}'
        values: '_x20 1x60'
    alert_rule_test:
      - alertname: MusterSchedulesMissed
        eval_time: 19m
        exp_alerts: []
      - alertname: MusterSchedulesMissed
        eval_time: 21m
        exp_alerts:
          - exp_labels:
              schedule: 'nightly'
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musterschedulesmissed'
              summary: 'The schedule nightly missed occurrences because no manager was running.'
      # Resolves once the burst has left the alert's window.
      - alertname: MusterSchedulesMissed
        eval_time: 82m
        exp_alerts: []
  - name: MusterAgentsVanish
    interval: 1m
    input_series:
      - series: 'muster_tasks_rescued_total{capability="build",cause="lease_expired",instance="m1:9464",job="muster"}'
        values: '_x20 6x60'
    alert_rule_test:
      - alertname: MusterAgentsVanish
        eval_time: 19m
        exp_alerts: []
      - alertname: MusterAgentsVanish
        eval_time: 23m
        exp_alerts:
          - exp_labels:
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musteragentsvanish'
              summary: '6 tasks were recovered from lost agents.'
      # Resolves once the burst has left the alert's window.
      - alertname: MusterAgentsVanish
        eval_time: 82m
        exp_alerts: []
  - name: MusterAgentsStall
    interval: 1m
    input_series:
      - series: 'muster_agent_stalls_total{instance="a1:9464",job="muster"}'
        values: '_x20 4x60'
    alert_rule_test:
      - alertname: MusterAgentsStall
        eval_time: 19m
        exp_alerts: []
      - alertname: MusterAgentsStall
        eval_time: 23m
        exp_alerts:
          - exp_labels:
              instance: 'a1:9464'
              severity: 'warning'
            exp_annotations:
              runbook: 'docs/runbooks.md#musteragentsstall'
              summary: 'Handlers are blocking the event loop of a1:9464.'
      # Resolves once the burst has left the alert's window.
      - alertname: MusterAgentsStall
        eval_time: 82m
        exp_alerts: []
