# Alerts on the metrics in docs/reference/metrics.md. Each runbook_url is a path in the repository: put the address of your
# copy in front to make it a link (docs/guides/deploy.md).
#
# They keep the labels job and namespace, so that several installations do not affect each other. Only the process with the
# lease of a fleet exports the fleet's numbers, so `max` selects the series of that process.
groups:
  - name: evenkeel
    rules:
      - alert: EvenkeelDown
        expr: >-
          (group by (job, namespace) (last_over_time(evenkeel_fleets[7d]))
          unless group by (job, namespace) (evenkeel_fleets))
          or absent(last_over_time(evenkeel_fleets[7d]))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot reach Evenkeel. Fleets are not reconciled while it is down.
          runbook_url: docs/guides/runbooks.md#evenkeeldown
      - alert: EvenkeelChangesStopped
        expr: evenkeel_changes_stopped == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Evenkeel makes no changes to any fleet. The status page shows the reason.
          runbook_url: docs/guides/runbooks.md#evenkeelchangesstopped
      - alert: EvenkeelFleetNotHeld
        expr: max by (job, namespace, fleet) (evenkeel_fleet_lease_held) == 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'Fleet {{ $labels.fleet }} is not managed: no process has its lease.'
          runbook_url: docs/guides/runbooks.md#evenkeelfleetnotheld
      - alert: EvenkeelFleetStalled
        expr: max by (job, namespace, fleet, reason) (evenkeel_fleet_condition{type="Stalled"}) == 1
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: 'Fleet {{ $labels.fleet }} needs manual action: {{ $labels.reason }}.'
          runbook_url: docs/guides/runbooks.md#evenkeelfleetstalled
      - alert: EvenkeelFleetFrozen
        expr: max by (job, namespace, fleet, reason) (evenkeel_fleet_frozen) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Fleet {{ $labels.fleet }} is frozen: {{ $labels.reason }}.'
          runbook_url: docs/guides/runbooks.md#evenkeelfleetfrozen
      - alert: EvenkeelInstancesMissing
        expr: max by (job, namespace, fleet) (evenkeel_fleet_missing_instances) > 0
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: 'Fleet {{ $labels.fleet }} has had too few ready VMs for 30 minutes; {{ $value }} are missing.'
          runbook_url: docs/guides/runbooks.md#evenkeelinstancesmissing
      - alert: EvenkeelRolledBack
        expr: max by (job, namespace, fleet) (evenkeel_rollout_state{state="RolledBack", cause!=""}) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'The rollout of fleet {{ $labels.fleet }} has failed and is rolled back.'
          runbook_url: docs/guides/runbooks.md#evenkeelrolledback
      - alert: EvenkeelRolloutPaused
        expr: max by (job, namespace, fleet) (evenkeel_rollout_state{state="Paused", cause=""}) == 1
        for: 4h
        labels: {severity: warning}
        annotations:
          summary: 'The rollout of fleet {{ $labels.fleet }} has been paused for four hours.'
          runbook_url: docs/guides/runbooks.md#evenkeelrolloutpaused
      - alert: EvenkeelRolloutStuck
        expr: max by (job, namespace, fleet) (evenkeel_rollout_stuck) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The rollout of fleet {{ $labels.fleet }} does not continue without a person.'
          runbook_url: docs/guides/runbooks.md#evenkeelrolloutstuck
      - alert: EvenkeelDrainStuck
        expr: sum by (job, namespace, fleet) (evenkeel_fleet_disruptions{waits="DrainStuck"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A drain in fleet {{ $labels.fleet }} does not end.'
          runbook_url: docs/guides/runbooks.md#evenkeeldrainstuck
      - alert: EvenkeelFleetNotSeen
        expr: max by (job, namespace, fleet) (evenkeel_fleet_failures) >= 5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The last {{ $value }} passes of fleet {{ $labels.fleet }} failed.'
          runbook_url: docs/guides/runbooks.md#evenkeelfleetnotseen
      - alert: EvenkeelFleetOverdue
        expr: time() - max by (job, namespace, fleet) (evenkeel_fleet_next_look_timestamp_seconds) > 900
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The next pass of fleet {{ $labels.fleet }} is more than 15 minutes late.'
          runbook_url: docs/guides/runbooks.md#evenkeelfleetoverdue
      - alert: EvenkeelMetricMissing
        expr: max by (job, namespace, fleet, metric) (evenkeel_scaling_metric_missing) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Metric {{ $labels.metric }} of fleet {{ $labels.fleet }} is missing, so the fleet does not follow it.'
          runbook_url: docs/guides/runbooks.md#evenkeelmetricmissing
      - alert: EvenkeelThrottled
        expr: >-
          sum by (job, namespace) (rate(evenkeel_provider_calls_total{outcome="Throttled"}[10m]))
          / sum by (job, namespace) (rate(evenkeel_provider_calls_total[10m])) > 0.25
          or avg by (job, namespace) (evenkeel_fleet_condition{type="Throttled"}) > 0.25
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Azure has been throttling requests for 15 minutes. Changes are slow.
          runbook_url: docs/guides/runbooks.md#evenkeelthrottled
      - alert: EvenkeelSourceBad
        expr: min by (job, namespace, source) (evenkeel_source_good) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Specs from {{ $labels.source }} cannot be used. Its fleets keep their last accepted specs.'
          runbook_url: docs/guides/runbooks.md#evenkeelsourcebad
      - alert: EvenkeelMistake
        expr: sum by (job, namespace, fleet) (increase(evenkeel_mistakes_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Evenkeel had an internal error in a pass of fleet {{ $labels.fleet }}, or its safety check rejected the plan.'
          runbook_url: docs/guides/runbooks.md#evenkeelmistake
