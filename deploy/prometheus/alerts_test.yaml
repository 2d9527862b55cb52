# Tests of when each alert fires: `promtool test rules alerts_test.yaml`. Instances "a" and "b" are two replicas.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a healthy daemon causes no alert
    interval: 1m
    input_series:
      - {series: 'evenkeel_fleets{instance="a", job="evenkeel", namespace="prod"}', values: 1x90}
      - {series: 'evenkeel_changes_stopped{instance="a", job="evenkeel", namespace="prod"}', values: 0x90}
      - {series: 'evenkeel_fleet_lease_held{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 1x90}
      - {series: 'evenkeel_fleet_condition{fleet="web", type="Stalled", reason="Moving", instance="a", job="evenkeel", namespace="prod"}', values: 0x90}
      - {series: 'evenkeel_fleet_missing_instances{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 2x10 0x79}
      - {series: 'evenkeel_fleet_failures{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 0x9 1 0x80}
      - {series: 'evenkeel_fleet_next_look_timestamp_seconds{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 300+60x90}
      - {series: 'evenkeel_provider_calls_total{call="observe", outcome="ok", instance="a", job="evenkeel", namespace="prod"}', values: 0+20x90}
      - {series: 'evenkeel_provider_calls_total{call="observe", outcome="Throttled", instance="a", job="evenkeel", namespace="prod"}', values: 0+1x90}
      # With many fleets, there is always one that was just throttled.
      - {series: 'evenkeel_fleet_condition{fleet="web", type="Throttled", reason="Throttled", instance="a", job="evenkeel", namespace="prod"}', values: 1x90}
      - {series: 'evenkeel_fleet_condition{fleet="api", type="Throttled", reason="Clear", instance="a", job="evenkeel", namespace="prod"}', values: 0x90}
      - {series: 'evenkeel_fleet_condition{fleet="mail", type="Throttled", reason="Clear", instance="a", job="evenkeel", namespace="prod"}', values: 0x90}
      - {series: 'evenkeel_fleet_condition{fleet="queue", type="Throttled", reason="Clear", instance="a", job="evenkeel", namespace="prod"}', values: 0x90}
      - {series: 'evenkeel_source_good{source="specs", instance="a", job="evenkeel", namespace="prod"}', values: 1x90}
      - {series: 'evenkeel_mistakes_total{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 0x90}
    alert_rule_test:
      - {alertname: EvenkeelDown, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelChangesStopped, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelFleetNotHeld, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelFleetStalled, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelFleetFrozen, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelInstancesMissing, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelFleetNotSeen, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelFleetOverdue, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelThrottled, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelSourceBad, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelMistake, eval_time: 80m, exp_alerts: []}
  - name: no daemon has ever been scraped
    interval: 1m
    input_series: []
    alert_rule_test:
      - {alertname: EvenkeelDown, eval_time: 4m, exp_alerts: []}
      - alertname: EvenkeelDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Prometheus cannot reach Evenkeel. Fleets are not reconciled while it is down.
              runbook_url: docs/guides/runbooks.md#evenkeeldown
  - name: production is down while staging is running
    interval: 1m
    input_series:
      - {series: 'evenkeel_fleets{instance="a", job="evenkeel", namespace="prod"}', values: 12x10}
      - {series: 'evenkeel_fleets{instance="b", job="evenkeel", namespace="staging"}', values: 2x90}
    alert_rule_test:
      - {alertname: EvenkeelDown, eval_time: 14m, exp_alerts: []}
      - alertname: EvenkeelDown
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: critical, job: evenkeel, namespace: prod}
            exp_annotations:
              summary: Prometheus cannot reach Evenkeel. Fleets are not reconciled while it is down.
              runbook_url: docs/guides/runbooks.md#evenkeeldown
  - name: one of two replicas is down
    interval: 1m
    input_series:
      - {series: 'evenkeel_fleets{instance="a", job="evenkeel", namespace="prod"}', values: 12x10}
      - {series: 'evenkeel_fleets{instance="b", job="evenkeel", namespace="prod"}', values: 12x90}
    alert_rule_test:
      - {alertname: EvenkeelDown, eval_time: 70m, exp_alerts: []}
  - name: all problems at once, with an idle replica and a healthy installation beside it
    interval: 1m
    input_series:
      - {series: 'evenkeel_changes_stopped{instance="a", job="evenkeel", namespace="prod"}', values: 1x90}
      - {series: 'evenkeel_fleet_lease_held{fleet="queue", instance="a", job="evenkeel", namespace="prod"}', values: 0x90}
      - {series: 'evenkeel_fleet_lease_held{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 1x90}
      - {series: 'evenkeel_fleet_condition{fleet="web", type="Stalled", reason="Locked", instance="a", job="evenkeel", namespace="prod"}', values: 1x90}
      - {series: 'evenkeel_fleet_frozen{fleet="ledger", reason="SpecBroken", instance="a", job="evenkeel", namespace="prod"}', values: 1x90}
      - {series: 'evenkeel_fleet_missing_instances{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 2x90}
      - {series: 'evenkeel_fleet_failures{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 0+1x90}
      - {series: 'evenkeel_fleet_next_look_timestamp_seconds{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 300x90}
      - {series: 'evenkeel_provider_calls_total{call="observe", outcome="ok", instance="a", job="evenkeel", namespace="prod"}', values: 0x90}
      - {series: 'evenkeel_provider_calls_total{call="observe", outcome="Throttled", instance="a", job="evenkeel", namespace="prod"}', values: 0+1x90}
      - {series: 'evenkeel_source_good{source="specs", instance="a", job="evenkeel", namespace="prod"}', values: 0x90}
      # The first internal error of the process.
      - {series: 'evenkeel_mistakes_total{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 0x39 1x50}
      # Replica b waits for leases, and has no problem.
      - {series: 'evenkeel_changes_stopped{instance="b", job="evenkeel", namespace="prod"}', values: 0x90}
      - {series: 'evenkeel_fleet_lease_held{fleet="queue", instance="b", job="evenkeel", namespace="prod"}', values: 0x90}
      - {series: 'evenkeel_fleet_lease_held{fleet="web", instance="b", job="evenkeel", namespace="prod"}', values: 0x90}
      - {series: 'evenkeel_source_good{source="specs", instance="b", job="evenkeel", namespace="prod"}', values: 1x90}
      - {series: 'evenkeel_provider_calls_total{call="observe", outcome="ok", instance="b", job="evenkeel", namespace="prod"}', values: 0x90}
      - {series: 'evenkeel_fleets{instance="s", job="evenkeel", namespace="staging"}', values: 1x90}
      - {series: 'evenkeel_changes_stopped{instance="s", job="evenkeel", namespace="staging"}', values: 0x90}
      - {series: 'evenkeel_fleet_lease_held{fleet="web", instance="s", job="evenkeel", namespace="staging"}', values: 1x90}
      - {series: 'evenkeel_fleet_condition{fleet="web", type="Stalled", reason="Moving", instance="s", job="evenkeel", namespace="staging"}', values: 0x90}
      - {series: 'evenkeel_fleet_missing_instances{fleet="web", instance="s", job="evenkeel", namespace="staging"}', values: 2x10 0x79}
      - {series: 'evenkeel_fleet_failures{fleet="web", instance="s", job="evenkeel", namespace="staging"}', values: 0x9 1 0x80}
      - {series: 'evenkeel_fleet_next_look_timestamp_seconds{fleet="web", instance="s", job="evenkeel", namespace="staging"}', values: 300+60x90}
      - {series: 'evenkeel_provider_calls_total{call="observe", outcome="ok", instance="s", job="evenkeel", namespace="staging"}', values: 0+20x90}
      - {series: 'evenkeel_provider_calls_total{call="observe", outcome="Throttled", instance="s", job="evenkeel", namespace="staging"}', values: 0+1x90}
      - {series: 'evenkeel_source_good{source="specs", instance="s", job="evenkeel", namespace="staging"}', values: 1x90}
      - {series: 'evenkeel_mistakes_total{fleet="web", instance="s", job="evenkeel", namespace="staging"}', values: 0x90}
    alert_rule_test:
      - {alertname: EvenkeelFleetStalled, eval_time: 29m, exp_alerts: []}
      - {alertname: EvenkeelInstancesMissing, eval_time: 29m, exp_alerts: []}
      - {alertname: EvenkeelMistake, eval_time: 39m, exp_alerts: []}
      - alertname: EvenkeelChangesStopped
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: critical, job: evenkeel, namespace: prod, instance: a}
            exp_annotations:
              summary: Evenkeel makes no changes to any fleet. The status page shows the reason.
              runbook_url: docs/guides/runbooks.md#evenkeelchangesstopped
      - alertname: EvenkeelFleetNotHeld
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: critical, job: evenkeel, namespace: prod, fleet: queue}
            exp_annotations:
              summary: 'Fleet queue is not managed: no process has its lease.'
              runbook_url: docs/guides/runbooks.md#evenkeelfleetnotheld
      - alertname: EvenkeelFleetStalled
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: critical, job: evenkeel, namespace: prod, fleet: web, reason: Locked}
            exp_annotations:
              summary: 'Fleet web needs manual action: Locked.'
              runbook_url: docs/guides/runbooks.md#evenkeelfleetstalled
      - alertname: EvenkeelFleetFrozen
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, job: evenkeel, namespace: prod, fleet: ledger, reason: SpecBroken}
            exp_annotations:
              summary: 'Fleet ledger is frozen: SpecBroken.'
              runbook_url: docs/guides/runbooks.md#evenkeelfleetfrozen
      - alertname: EvenkeelInstancesMissing
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: critical, job: evenkeel, namespace: prod, fleet: web}
            exp_annotations:
              summary: Fleet web has had too few ready VMs for 30 minutes; 2 are missing.
              runbook_url: docs/guides/runbooks.md#evenkeelinstancesmissing
      - alertname: EvenkeelFleetNotSeen
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, job: evenkeel, namespace: prod, fleet: web}
            exp_annotations:
              summary: The last 40 passes of fleet web failed.
              runbook_url: docs/guides/runbooks.md#evenkeelfleetnotseen
      - alertname: EvenkeelFleetOverdue
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, job: evenkeel, namespace: prod, fleet: web}
            exp_annotations:
              summary: The next pass of fleet web is more than 15 minutes late.
              runbook_url: docs/guides/runbooks.md#evenkeelfleetoverdue
      - alertname: EvenkeelThrottled
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, job: evenkeel, namespace: prod}
            exp_annotations:
              summary: Azure has been throttling requests for 15 minutes. Changes are slow.
              runbook_url: docs/guides/runbooks.md#evenkeelthrottled
      - alertname: EvenkeelSourceBad
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, job: evenkeel, namespace: prod, source: specs}
            exp_annotations:
              summary: Specs from specs cannot be used. Its fleets keep their last accepted specs.
              runbook_url: docs/guides/runbooks.md#evenkeelsourcebad
      - alertname: EvenkeelMistake
        eval_time: 42m
        exp_alerts:
          - exp_labels: {severity: warning, job: evenkeel, namespace: prod, fleet: web}
            exp_annotations:
              summary: Evenkeel had an internal error in a pass of fleet web, or its safety check rejected the plan.
              runbook_url: docs/guides/runbooks.md#evenkeelmistake
  # Azure asks to wait for 20 minutes after each request, so that there are no requests in most minutes.
  - name: a fleet is throttled with a long Retry-After
    interval: 1m
    input_series:
      - {series: 'evenkeel_provider_calls_total{call="observe", outcome="ok", instance="a", job="evenkeel", namespace="prod"}', values: 40x90}
      - {series: 'evenkeel_provider_calls_total{call="observe", outcome="Throttled", instance="a", job="evenkeel", namespace="prod"}', values: 1x20 2x20 3x20 4x20}
      - {series: 'evenkeel_fleet_condition{fleet="web", type="Throttled", reason="Throttled", instance="a", job="evenkeel", namespace="prod"}', values: 1x90}
      - {series: 'evenkeel_fleet_condition{fleet="web", type="Throttled", reason="Clear", instance="s", job="evenkeel", namespace="staging"}', values: 0x90}
    alert_rule_test:
      - {alertname: EvenkeelThrottled, eval_time: 14m, exp_alerts: []}
      - alertname: EvenkeelThrottled
        eval_time: 57m
        exp_alerts:
          - exp_labels: {severity: warning, job: evenkeel, namespace: prod}
            exp_annotations:
              summary: Azure has been throttling requests for 15 minutes. Changes are slow.
              runbook_url: docs/guides/runbooks.md#evenkeelthrottled
  # Replica a has lost the lease, so it exports only that. Replica b continues with the fleet.
  - name: a fleet is handed over
    interval: 1m
    input_series:
      - {series: 'evenkeel_fleets{instance="a", job="evenkeel", namespace="prod"}', values: 1x90}
      - {series: 'evenkeel_fleets{instance="b", job="evenkeel", namespace="prod"}', values: 1x90}
      - {series: 'evenkeel_fleet_lease_held{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 1x20 0x70}
      - {series: 'evenkeel_fleet_lease_held{fleet="web", instance="b", job="evenkeel", namespace="prod"}', values: 0x20 1x70}
      - {series: 'evenkeel_fleet_missing_instances{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 1x20}
      - {series: 'evenkeel_fleet_missing_instances{fleet="web", instance="b", job="evenkeel", namespace="prod"}', values: _x20 0x70}
      - {series: 'evenkeel_fleet_failures{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 9x5}
      - {series: 'evenkeel_fleet_failures{fleet="web", instance="b", job="evenkeel", namespace="prod"}', values: _x5 0x85}
      - {series: 'evenkeel_fleet_next_look_timestamp_seconds{fleet="web", instance="a", job="evenkeel", namespace="prod"}', values: 300+60x20}
      - {series: 'evenkeel_fleet_next_look_timestamp_seconds{fleet="web", instance="b", job="evenkeel", namespace="prod"}', values: _x20 1500+60x70}
    alert_rule_test:
      - {alertname: EvenkeelDown, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelFleetNotHeld, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelInstancesMissing, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelFleetNotSeen, eval_time: 80m, exp_alerts: []}
      - {alertname: EvenkeelFleetOverdue, eval_time: 80m, exp_alerts: []}
  - name: the specs of one of two replicas cannot be read
    interval: 1m
    input_series:
      - {series: 'evenkeel_source_good{source="specs", instance="a", job="evenkeel", namespace="prod"}', values: 1x40}
      - {series: 'evenkeel_source_good{source="specs", instance="b", job="evenkeel", namespace="prod"}', values: 0x40}
    alert_rule_test:
      - alertname: EvenkeelSourceBad
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: evenkeel, namespace: prod, source: specs}
            exp_annotations:
              summary: Specs from specs cannot be used. Its fleets keep their last accepted specs.
              runbook_url: docs/guides/runbooks.md#evenkeelsourcebad
  # Panels of the dashboard count a fleet once, although both replicas report it.
  - name: two replicas report the same fleet
    interval: 1m
    input_series:
      - {series: 'evenkeel_fleet_desired_instances{fleet="web", instance="a"}', values: 6x40}
      - {series: 'evenkeel_fleet_desired_instances{fleet="web", instance="b"}', values: 6x40}
      - {series: 'evenkeel_fleet_frozen{fleet="web", reason="SpecBroken", instance="a"}', values: 1x40}
      - {series: 'evenkeel_fleet_frozen{fleet="web", reason="SpecBroken", instance="b"}', values: 1x40}
      - {series: 'evenkeel_source_good{source="specs", instance="a"}', values: 0x40}
      - {series: 'evenkeel_source_good{source="specs", instance="b"}', values: 0x40}
    promql_expr_test:
      - expr: max by (job, namespace, fleet) (evenkeel_fleet_desired_instances)
        eval_time: 10m
        exp_samples: [{labels: '{fleet="web"}', value: 6}]
      - expr: count(max by (job, namespace, fleet) (evenkeel_fleet_frozen))
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(max by (job, namespace, source) (evenkeel_source_good) == 0) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 1}]
  - name: rollouts and drains that need a person, beside an undone rollout and an ordinary drain
    interval: 1m
    input_series:
      - {series: 'evenkeel_rollout_state{fleet="web", state="RolledBack", cause="Failed", instance="a", job="evenkeel", namespace="prod"}', values: 1x30}
      - {series: 'evenkeel_rollout_state{fleet="api", state="RolledBack", instance="a", job="evenkeel", namespace="prod"}', values: 1x30}
      - {series: 'evenkeel_rollout_state{fleet="mail", state="Paused", instance="a", job="evenkeel", namespace="prod"}', values: 1x245}
      - {series: 'evenkeel_rollout_state{fleet="queue", state="Paused", cause="Failed", instance="a", job="evenkeel", namespace="prod"}', values: 1x245}
      - {series: 'evenkeel_rollout_stuck{fleet="queue", instance="a", job="evenkeel", namespace="prod"}', values: 1x30}
      - {series: 'evenkeel_rollout_stuck{fleet="mail", instance="a", job="evenkeel", namespace="prod"}', values: 0x30}
      - {series: 'evenkeel_fleet_disruptions{fleet="db", reason="Drifted", stage="Draining", waits="DrainStuck", instance="a", job="evenkeel", namespace="prod"}', values: 1x30}
      - {series: 'evenkeel_fleet_disruptions{fleet="web", reason="Drifted", stage="Draining", waits="Draining", instance="a", job="evenkeel", namespace="prod"}', values: 1x30}
    alert_rule_test:
      - {alertname: EvenkeelRolledBack, eval_time: 0m, exp_alerts: []}
      - alertname: EvenkeelRolledBack
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, job: evenkeel, namespace: prod, fleet: web}
            exp_annotations:
              summary: The rollout of fleet web has failed and is rolled back.
              runbook_url: docs/guides/runbooks.md#evenkeelrolledback
      - {alertname: EvenkeelRolloutPaused, eval_time: 239m, exp_alerts: []}
      - alertname: EvenkeelRolloutPaused
        eval_time: 241m
        exp_alerts:
          - exp_labels: {severity: warning, job: evenkeel, namespace: prod, fleet: mail}
            exp_annotations:
              summary: The rollout of fleet mail has been paused for four hours.
              runbook_url: docs/guides/runbooks.md#evenkeelrolloutpaused
      - {alertname: EvenkeelRolloutStuck, eval_time: 9m, exp_alerts: []}
      - alertname: EvenkeelRolloutStuck
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: evenkeel, namespace: prod, fleet: queue}
            exp_annotations:
              summary: The rollout of fleet queue does not continue without a person.
              runbook_url: docs/guides/runbooks.md#evenkeelrolloutstuck
      - {alertname: EvenkeelDrainStuck, eval_time: 9m, exp_alerts: []}
      - alertname: EvenkeelDrainStuck
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: evenkeel, namespace: prod, fleet: db}
            exp_annotations:
              summary: A drain in fleet db does not end.
              runbook_url: docs/guides/runbooks.md#evenkeeldrainstuck
  - name: a metric that stays missing, beside one that is missing after a restart
    interval: 1m
    input_series:
      - {series: 'evenkeel_scaling_metric_missing{fleet="web", metric="cpu", instance="a", job="evenkeel", namespace="prod"}', values: 1x30}
      - {series: 'evenkeel_scaling_metric_missing{fleet="web", metric="queue", instance="a", job="evenkeel", namespace="prod"}', values: 1x3 0x27}
    alert_rule_test:
      - {alertname: EvenkeelMetricMissing, eval_time: 9m, exp_alerts: []}
      - alertname: EvenkeelMetricMissing
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: evenkeel, namespace: prod, fleet: web, metric: cpu}
            exp_annotations:
              summary: Metric cpu of fleet web is missing, so the fleet does not follow it.
              runbook_url: docs/guides/runbooks.md#evenkeelmetricmissing
