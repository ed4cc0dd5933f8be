# Each alert with an installation it fires for (namespace "bad") and one it does not fire for ("good"), and what the
# same installation gives before it is time. `promtool test rules garant.test.yaml`
rule_files: [garant.yaml]
evaluation_interval: 1m
# promtool takes groups in any order; what is recorded has to be there for the alerts of the same instant.
group_eval_order: [garant-recorded, garant-promises, garant-sla, garant-probes, garant-staff, garant-services]
tests:
  - name: GarantProjectionBehind
    interval: 1m
    input_series:
      - {series: 'garant_sla_projection_age_seconds{namespace="bad",projection="uptime",partition="0"}', values: '0x4 61+60x20'}
      - {series: 'garant_sla_projection_age_seconds{namespace="good",projection="uptime",partition="0"}', values: '0 300 0 300 0 59x20'}
      - {series: 'garant_sla_projection_age_seconds{namespace="good",projection="uptime",partition="1"}', values: '0x30'}
    promql_expr_test:
      - expr: &firing sum by (namespace, alertname) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples: [{labels: '{alertname="GarantProjectionBehind",namespace="bad"}', value: 1}]

  - name: GarantTargetDown, once for several instances, and not in maintenance
    interval: 1m
    input_series:
      - {series: 'garant_status_target_state_since_timestamp_seconds{namespace="bad",instance="a",target="app",state="down"}', values: '_x3 120x5 stale'}
      - {series: 'garant_status_target_state_since_timestamp_seconds{namespace="bad",instance="b",target="app",state="down"}', values: '_x3 120x5 stale'}
      - {series: 'garant_status_targets_known{namespace="bad",instance="a"}', values: '1x20'}
      - {series: 'garant_status_targets_known{namespace="bad",instance="b"}', values: '1x20'}
      - {series: 'garant_status_target_state_since_timestamp_seconds{namespace="good",target="app",state="maintenance"}', values: '0x20'}
      - {series: 'garant_status_target_state_since_timestamp_seconds{namespace="good",target="db",state="unmeasured"}', values: '0x20'}
      - {series: 'garant_status_targets_known{namespace="good"}', values: '1x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 2m, exp_samples: []}
      - expr: *firing
        eval_time: 4m
        exp_samples: [{labels: '{alertname="GarantTargetDown",namespace="bad"}', value: 1}]
      - {expr: *firing, eval_time: 10m, exp_samples: []}

  - name: GarantTargetDown, lasts for an hour in which no instance is up to date
    interval: 1m
    input_series:
      - {series: 'garant_status_target_state_since_timestamp_seconds{namespace="bad",target="app",state="down"}', values: '_ 60x3 stale'}
      - {series: 'garant_status_targets_known{namespace="bad"}', values: '1x4 0x3 stale'}
      - {series: 'garant_status_target_state_since_timestamp_seconds{namespace="good",instance="a",target="app",state="down"}', values: '_ 60x3 stale'}
      - {series: 'garant_status_targets_known{namespace="good",instance="a"}', values: '1x4 0x70'}
      - {series: 'garant_status_targets_known{namespace="good",instance="b"}', values: '1x75'}
    promql_expr_test:
      - {expr: *firing, eval_time: 0m, exp_samples: []}
      - expr: *firing
        eval_time: 7m
        exp_samples: [{labels: '{alertname="GarantTargetDown",namespace="bad"}', value: 1}]
      - expr: *firing
        eval_time: 60m
        exp_samples: [{labels: '{alertname="GarantTargetDown",namespace="bad"}', value: 1}]
      - {expr: *firing, eval_time: 70m, exp_samples: []}

  - name: GarantOutageNearingCredit
    interval: 1m
    input_series:
      - {series: 'garant_status_outage_credit_timestamp_seconds{namespace="bad",target="app"}', values: '2400x45 stale'}
      - {series: 'garant_status_figures_available{namespace="bad"}', values: '1x20 0x3 1x40'}
      - {series: 'garant_status_outage_credit_timestamp_seconds{namespace="good",target="app"}', values: '14400x60'}
      - {series: 'garant_status_figures_available{namespace="good"}', values: '1x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 11m
        exp_samples: [{labels: '{alertname="GarantOutageNearingCredit",namespace="bad"}', value: 1}]
      - expr: *firing
        eval_time: 44m
        exp_samples: [{labels: '{alertname="GarantOutageNearingCredit",namespace="bad"}', value: 1}]
      - {expr: *firing, eval_time: 48m, exp_samples: []}

  - name: GarantBudgetHalfUsed, through a restart
    interval: 1m
    input_series:
      - {series: 'garant_status_budget_used_ratio{namespace="bad",target="app"}', values: '_x2 0.5x2 stale _x2 0.89x2 stale'}
      - {series: 'garant_status_figures_available{namespace="bad"}', values: '1x4 0x2 1x10'}
      - {series: 'garant_status_figures_available{namespace="good"}', values: '1x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - expr: *firing
        eval_time: 2m
        exp_samples: [{labels: '{alertname="GarantBudgetHalfUsed",namespace="bad"}', value: 1}]
      - expr: *firing
        eval_time: 6m
        exp_samples: [{labels: '{alertname="GarantBudgetHalfUsed",namespace="bad"}', value: 1}]
      - expr: *firing
        eval_time: 9m
        exp_samples: [{labels: '{alertname="GarantBudgetHalfUsed",namespace="bad"}', value: 1}]
      - {expr: *firing, eval_time: 13m, exp_samples: []}

  - name: GarantBudgetNearlyUsed, in place of the other
    interval: 1m
    input_series:
      - {series: 'garant_status_budget_used_ratio{namespace="bad",target="app"}', values: '_x2 0.9x2 1.4x2 stale'}
      - {series: 'garant_status_figures_available{namespace="bad"}', values: '1x20'}
      - {series: 'garant_status_figures_available{namespace="good"}', values: '1x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - expr: *firing
        eval_time: 2m
        exp_samples: [{labels: '{alertname="GarantBudgetNearlyUsed",namespace="bad"}', value: 1}]
      - expr: *firing
        eval_time: 6m
        exp_samples: [{labels: '{alertname="GarantBudgetNearlyUsed",namespace="bad"}', value: 1}]
      - {expr: *firing, eval_time: 10m, exp_samples: []}

  - name: GarantUrgentTicket
    interval: 1m
    input_series:
      - {series: 'garant_support_tickets_highest_severity_waiting{namespace="bad",instance="a"}', values: '0 0 1 1 0'}
      - {series: 'garant_support_tickets_highest_severity_waiting{namespace="bad",instance="b"}', values: '0 0 1 1 0'}
      - {series: 'garant_support_tickets_highest_severity_waiting{namespace="good"}', values: '0x5'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - expr: *firing
        eval_time: 2m
        exp_samples: [{labels: '{alertname="GarantUrgentTicket",namespace="bad"}', value: 1}]
      - {expr: *firing, eval_time: 4m, exp_samples: []}

  - name: GarantFiguresUnavailable
    interval: 1m
    input_series:
      - {series: 'garant_status_figures_available{namespace="bad",instance="a"}', values: '0x30'}
      - {series: 'garant_status_figures_available{namespace="bad",instance="b"}', values: '1x30'}
      - {series: 'garant_status_figures_available{namespace="good",instance="a"}', values: '0x10 1x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples: [{labels: '{alertname="GarantFiguresUnavailable",namespace="bad"}', value: 1}]

  - name: GarantStaffAlertsWaiting
    interval: 1m
    input_series:
      - {series: 'garant_status_alerts_waiting_oldest_seconds{namespace="bad"}', values: '0+60x30'}
      - {series: 'garant_status_alerts_waiting_oldest_seconds{namespace="good"}', values: '0+60x10 0x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: []}
      - expr: *firing
        eval_time: 22m
        exp_samples: [{labels: '{alertname="GarantStaffAlertsWaiting",namespace="bad"}', value: 1}]

  - name: GarantStatementsWaiting
    interval: 1m
    input_series:
      - {series: 'garant_billing_customer_emails_oldest_seconds{namespace="bad"}', values: '43000+60x10'}
      - {series: 'garant_billing_customer_emails_oldest_seconds{namespace="good"}', values: '7000+60x5 0x5'}
    promql_expr_test:
      - {expr: *firing, eval_time: 3m, exp_samples: []}
      - expr: *firing
        eval_time: 4m
        exp_samples: [{labels: '{alertname="GarantStatementsWaiting",namespace="bad"}', value: 1}]

  - name: GarantStaffAlertsNotEmailed
    interval: 1m
    input_series:
      - {series: 'garant_status_alert_emails_total{namespace="bad",result="no recipient"}', values: '0x4 1x10'}
      - {series: 'garant_status_alert_emails_total{namespace="good",result="off"}', values: '0+1x15'}
      - {series: 'garant_status_alert_emails_total{namespace="good",result="queued"}', values: '0+1x15'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - expr: *firing
        eval_time: 6m
        exp_samples: [{labels: '{alertname="GarantStaffAlertsNotEmailed",namespace="bad"}', value: 1}]

  - name: GarantProjectionStuck, events wait
    interval: 1m
    input_series:
      - {series: 'garant_sla_projection_lag_records{namespace="bad",projection="sla",partition="2"}', values: '5x30'}
      - {series: 'garant_sla_projection_position{namespace="bad",projection="sla",partition="2"}', values: '0 100 200x30'}
      - {series: 'garant_sla_projection_lag_records{namespace="good",projection="sla",partition="2"}', values: '5x30'}
      - {series: 'garant_sla_projection_position{namespace="good",projection="sla",partition="2"}', values: '0+1x30'}
      - {series: 'garant_sla_projection_lag_records{namespace="idle",projection="sla",partition="2"}', values: '0x30'}
      - {series: 'garant_sla_projection_position{namespace="idle",projection="sla",partition="2"}', values: '7x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 11m, exp_samples: []}
      - expr: *firing
        eval_time: 15m
        exp_samples: [{labels: '{alertname="GarantProjectionStuck",namespace="bad"}', value: 1}]

  - name: GarantProjectionStuck, the loop hangs
    interval: 1m
    input_series:
      - {series: 'garant_sla_projection_stalled_seconds{namespace="bad",projection="uptime"}', values: '0+60x20'}
      - {series: 'garant_sla_projection_stalled_seconds{namespace="good",projection="uptime"}', values: '0x4 30 0x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - expr: *firing
        eval_time: 8m
        exp_samples: [{labels: '{alertname="GarantProjectionStuck",namespace="bad"}', value: 1}]

  - name: GarantPartitionsUnowned
    interval: 1m
    input_series:
      - {series: 'garant_sla_projection_partitions_expected{namespace="bad",projection="uptime",instance="a"}', values: '6x30'}
      - {series: 'garant_sla_projection_partitions{namespace="bad",projection="uptime",instance="a"}', values: '4x30'}
      - {series: 'garant_sla_projection_partitions_expected{namespace="good",projection="uptime",instance="a"}', values: '6x30'}
      - {series: 'garant_sla_projection_partitions_expected{namespace="good",projection="uptime",instance="b"}', values: '6x30'}
      - {series: 'garant_sla_projection_partitions{namespace="good",projection="uptime",instance="a"}', values: '4x30'}
      - {series: 'garant_sla_projection_partitions{namespace="good",projection="uptime",instance="b"}', values: '2 0 0 2x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - expr: *firing
        eval_time: 6m
        exp_samples: [{labels: '{alertname="GarantPartitionsUnowned",namespace="bad"}', value: 1}]

  - name: GarantEventsOverdue (the test's clock begins at 0)
    interval: 1m
    input_series:
      - {series: 'garant_sla_next_due_timestamp_seconds{namespace="bad",partition="1"}', values: '60x60'}
      - {series: 'garant_sla_next_due_timestamp_seconds{namespace="good",partition="1"}', values: '60+60x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 13m
        exp_samples: [{labels: '{alertname="GarantEventsOverdue",namespace="bad"}', value: 1}]

  - name: GarantJournalWriterBehind
    interval: 1m
    input_series:
      - {series: 'garant_sla_journal_writer_lag_records{namespace="bad",partition="0",topic="ticket.events"}', values: '0x4 3x40'}
      - {series: 'garant_sla_journal_writer_lag_records{namespace="good",partition="0",topic="ticket.events"}', values: '0x4 3 3 3 0 3 3 3 3 0 3 3 3 3 0 3 3 3 3 0 3 3 3 3 0 3 3 3 3 0 3 3 3 3 0'}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: []}
      - expr: *firing
        eval_time: 25m
        exp_samples: [{labels: '{alertname="GarantJournalWriterBehind",namespace="bad"}', value: 1}]

  - name: GarantSlotUndecided
    interval: 1m
    input_series:
      - {series: 'garant_sla_oldest_undecided_slot_seconds{namespace="bad"}', values: '0+60x90'}
      - {series: 'garant_sla_oldest_undecided_slot_seconds{namespace="good"}', values: '0+60x40 1800x50'}
    promql_expr_test:
      - {expr: *firing, eval_time: 50m, exp_samples: []}
      - expr: *firing
        eval_time: 60m
        exp_samples: [{labels: '{alertname="GarantSlotUndecided",namespace="bad"}', value: 1}]

  - name: GarantDigestsDiffer, two instances
    interval: 1m
    input_series:
      - {series: 'garant_sla_journal_position{namespace="bad",partition="0",instance="a"}', values: '10 11 12x10'}
      - {series: 'garant_sla_journal_digest{namespace="bad",partition="0",instance="a"}', values: '901 902 903x10'}
      - {series: 'garant_sla_journal_position{namespace="bad",partition="0",instance="b"}', values: '_ 10 12x10'}
      - {series: 'garant_sla_journal_digest{namespace="bad",partition="0",instance="b"}', values: '_ 901 777x10'}
      - {series: 'garant_sla_journal_position{namespace="good",partition="0",instance="a"}', values: '10 11 12x10'}
      - {series: 'garant_sla_journal_digest{namespace="good",partition="0",instance="a"}', values: '901 902 903x10'}
      - {series: 'garant_sla_journal_position{namespace="good",partition="0",instance="b"}', values: '_ 10 12x10'}
      - {series: 'garant_sla_journal_digest{namespace="good",partition="0",instance="b"}', values: '_ 901 903x10'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - expr: *firing
        eval_time: 3m
        exp_samples: [{labels: '{alertname="GarantDigestsDiffer",namespace="bad"}', value: 1}]

  - name: GarantDigestsDiffer, one after the other
    interval: 1m
    input_series:
      - {series: 'garant_sla_journal_position{namespace="bad",partition="0",instance="a"}', values: '12x4 stale'}
      - {series: 'garant_sla_journal_digest{namespace="bad",partition="0",instance="a"}', values: '903x4 stale'}
      - {series: 'garant_sla_journal_position{namespace="bad",partition="0",instance="b"}', values: '_x5 12x10'}
      - {series: 'garant_sla_journal_digest{namespace="bad",partition="0",instance="b"}', values: '_x5 777x10'}
      - {series: 'garant_sla_journal_position{namespace="good",partition="0",instance="a"}', values: '12x4 stale'}
      - {series: 'garant_sla_journal_digest{namespace="good",partition="0",instance="a"}', values: '903x4 stale'}
      - {series: 'garant_sla_journal_position{namespace="good",partition="0",instance="b"}', values: '_x5 12 13x10'}
      - {series: 'garant_sla_journal_digest{namespace="good",partition="0",instance="b"}', values: '_x5 903 904x10'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - expr: *firing
        eval_time: 8m
        exp_samples: [{labels: '{alertname="GarantDigestsDiffer",namespace="bad"}', value: 1}]

  - name: GarantUpgradeWaiting
    interval: 1m
    input_series:
      - {series: 'garant_sla_waiting_for_other_rules{namespace="bad",instance="new"}', values: '1x30'}
      - {series: 'garant_sla_waiting_for_other_rules{namespace="good",instance="new"}', values: '1x5 0x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 11m
        exp_samples: [{labels: '{alertname="GarantUpgradeWaiting",namespace="bad"}', value: 1}]

  - name: GarantNoProbeResults
    interval: 1m
    input_series:
      - {series: 'garant_sla_probe_results_total{namespace="bad"}', values: '0+60x5 300x30'}
      - {series: 'garant_sla_targets{namespace="bad",state="up"}', values: '3x40'}
      - {series: 'garant_sla_probe_results_total{namespace="good"}', values: '0+60x5 300x3 360+60x30'}
      - {series: 'garant_sla_targets{namespace="good",state="up"}', values: '3x40'}
      - {series: 'garant_sla_probe_results_total{namespace="empty"}', values: '0x40'}
      - {series: 'garant_sla_targets{namespace="empty",state="up"}', values: '0x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 12m, exp_samples: []}
      - expr: *firing
        eval_time: 18m
        exp_samples: [{labels: '{alertname="GarantNoProbeResults",namespace="bad"}', value: 1}]

  - name: GarantLocationNotReporting
    interval: 1m
    input_series:
      - {series: 'garant_sla_silent_targets{namespace="bad",location="zurich"}', values: '0 0 9x30'}
      - {series: 'garant_sla_silent_targets{namespace="bad",location="geneva"}', values: '0x30'}
      - {series: 'garant_sla_silent_targets{namespace="good",location="zurich"}', values: '0 0 9x8 0x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 16m, exp_samples: []}
      - expr: *firing
        eval_time: 18m
        exp_samples: [{labels: '{alertname="GarantLocationNotReporting",namespace="bad"}', value: 1}]

  - name: GarantProbeResultsLost
    interval: 1m
    input_series:
      - {series: 'garant_probe_dropped_records_total{namespace="bad",instance="a"}', values: '0x5 0+100x30'}
      - {series: 'garant_probe_dropped_records_total{namespace="good",instance="a"}', values: '40x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - expr: *firing
        eval_time: 8m
        exp_samples: [{labels: '{alertname="GarantProbeResultsLost",namespace="bad"}', value: 1}]

  - name: GarantAgentOffline
    interval: 1m
    input_series:
      - {series: 'garant_probe_reference_problem{namespace="bad",instance="a"}', values: '0 1x30'}
      - {series: 'garant_probe_network_gone{namespace="bad",instance="a"}', values: '0x31'}
      - {series: 'garant_probe_network_gone{namespace="good",instance="a"}', values: '0 1x5 0x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples: [{labels: '{alertname="GarantAgentOffline",namespace="bad"}', value: 1}]

  - name: GarantCheckUnknown (for good, for ten minutes, and without a network)
    interval: 1m
    input_series:
      - {series: 'garant_probe_info{namespace="bad",instance="a",location="zurich"}', values: '1x30'}
      - {series: 'garant_probe_info{namespace="good",instance="a",location="zurich"}', values: '1x30'}
      - {series: 'garant_probe_check_unknown_since_timestamp_seconds{namespace="bad",instance="a",target="app",check="icmp",reason="agent: dns unavailable"}', values: '0x30'}
      - {series: 'garant_probe_check_unknown_since_timestamp_seconds{namespace="bad",instance="a",target="app",check="tcp:443",reason="agent: dns unavailable"}', values: '0x30'}
      - {series: 'garant_probe_check_unknown_since_timestamp_seconds{namespace="good",instance="a",target="app",check="icmp",reason="agent: dns unavailable"}', values: '0x10 stale'}
      - {series: 'garant_probe_check_unknown_since_timestamp_seconds{namespace="good",instance="a",target="shop",check="icmp",reason="agent: no network"}', values: '0x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 17m
        exp_samples: [{labels: '{alertname="GarantCheckUnknown",namespace="bad"}', value: 1}]
    alert_rule_test:
      - eval_time: 20m
        alertname: GarantCheckUnknown
        exp_alerts:
          - exp_labels: {severity: ticket, namespace: bad, location: zurich, target: app, reason: "agent: dns unavailable"}
            exp_annotations:
              summary: "app is unknown at zurich: agent: dns unavailable."
              description: This location has had no vote for 20m 0s. If none has one, an outage goes unnoticed.
              runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantCheckUnknown.md

  - name: GarantCheckWarning
    interval: 1m
    input_series:
      - {series: 'garant_probe_check_warning{namespace="bad",instance="a",target="app",check="https:/",reason="tls: intermediate certificate missing"}', values: '1x90'}
      - {series: 'garant_probe_check_warning{namespace="bad",instance="b",target="app",check="https:/",reason="tls: intermediate certificate missing"}', values: '1x90'}
      - {series: 'garant_probe_check_warning{namespace="good",instance="a",target="app",check="https:/",reason="body not finished"}', values: '1x30 stale'}
    promql_expr_test:
      - {expr: *firing, eval_time: 59m, exp_samples: []}
      - expr: *firing
        eval_time: 61m
        exp_samples: [{labels: '{alertname="GarantCheckWarning",namespace="bad"}', value: 1}]

  - name: GarantRequestsUncounted
    interval: 1m
    input_series:
      - {series: 'garant_probe_request_problems{namespace="bad"}', values: '1x40'}
      - {series: 'garant_probe_info{namespace="bad",location="monitoring"}', values: '1x40'}
      - {series: 'garant_probe_request_problems{namespace="good"}', values: '1x5 0x35'}
      - {series: 'garant_probe_info{namespace="good",location="monitoring"}', values: '1x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 29m, exp_samples: []}
      - expr: *firing
        eval_time: 31m
        exp_samples: [{labels: '{alertname="GarantRequestsUncounted",namespace="bad"}', value: 1}]

  - name: GarantCertificateExpires (in ten days, and in twenty)
    interval: 1m
    input_series:
      - {series: 'garant_probe_certificate_ends_timestamp_seconds{namespace="bad",target="app",check="https"}', values: '864000x90'}
      - {series: 'garant_probe_certificate_ends_timestamp_seconds{namespace="good",target="app",check="https"}', values: '1728000x90'}
    promql_expr_test:
      - {expr: *firing, eval_time: 59m, exp_samples: []}
      - expr: *firing
        eval_time: 61m
        exp_samples: [{labels: '{alertname="GarantCertificateExpires",namespace="bad"}', value: 1}]

  - name: GarantResponseDueSoon
    interval: 1m
    input_series:
      - {series: 'garant_support_next_deadline_timestamp_seconds{namespace="bad",instance="a"}', values: '1200x30'}
      - {series: 'garant_support_next_deadline_timestamp_seconds{namespace="bad",instance="b"}', values: 'NaN 1200x30'}
      - {series: 'garant_support_next_deadline_timestamp_seconds{namespace="good"}', values: '9000x30'}
      - {series: 'garant_support_next_deadline_timestamp_seconds{namespace="idle"}', values: 'NaN NaN NaN NaN NaN NaN NaN NaN'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - expr: *firing
        eval_time: 6m
        exp_samples: [{labels: '{alertname="GarantResponseDueSoon",namespace="bad"}', value: 1}]

  - name: GarantResponseMissed
    interval: 1m
    input_series:
      - {series: 'garant_support_tickets{namespace="bad",response="missed"}', values: '0 0 1x5'}
      - {series: 'garant_support_tickets{namespace="good",response="missed"}', values: '0x10'}
      - {series: 'garant_support_tickets{namespace="good",response="late"}', values: '4x10'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - expr: *firing
        eval_time: 3m
        exp_samples: [{labels: '{alertname="GarantResponseMissed",namespace="bad"}', value: 1}]

  - name: GarantResolutionDueSoon
    interval: 1m
    input_series:
      - {series: 'garant_support_next_resolution_timestamp_seconds{namespace="bad",instance="a"}', values: '1200x30'}
      - {series: 'garant_support_next_resolution_timestamp_seconds{namespace="bad",instance="b"}', values: 'NaN 1200x30'}
      - {series: 'garant_support_next_resolution_timestamp_seconds{namespace="good"}', values: '9000x30'}
      - {series: 'garant_support_next_resolution_timestamp_seconds{namespace="idle"}', values: 'NaN NaN NaN NaN NaN NaN NaN NaN'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - expr: *firing
        eval_time: 6m
        exp_samples: [{labels: '{alertname="GarantResolutionDueSoon",namespace="bad"}', value: 1}]

  - name: GarantResolutionMissed
    interval: 1m
    input_series:
      - {series: 'garant_support_resolutions{namespace="bad",resolution="missed"}', values: '0 0 1x5'}
      - {series: 'garant_support_resolutions{namespace="good",resolution="missed"}', values: '0x10'}
      - {series: 'garant_support_resolutions{namespace="good",resolution="at-risk"}', values: '4x10'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - expr: *firing
        eval_time: 3m
        exp_samples: [{labels: '{alertname="GarantResolutionMissed",namespace="bad"}', value: 1}]

  - name: GarantCreditsHeld
    interval: 10m
    input_series:
      - {series: 'garant_billing_held_oldest_seconds{namespace="bad"}', values: '0+600x20'}
      - {series: 'garant_billing_held_oldest_seconds{namespace="good"}', values: '0+600x5 0x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 60m, exp_samples: []}
      - expr: *firing
        eval_time: 70m
        exp_samples: [{labels: '{alertname="GarantCreditsHeld",namespace="bad"}', value: 1}]

  - name: GarantCreditsNotTransferred
    interval: 1m
    input_series:
      - {series: 'garant_billing_transfer_problems{namespace="bad"}', values: '2x90'}
      - {series: 'garant_billing_transfer_problems{namespace="good"}', values: '2x50 0x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 50m, exp_samples: []}
      - expr: *firing
        eval_time: 70m
        exp_samples: [{labels: '{alertname="GarantCreditsNotTransferred",namespace="bad"}', value: 1}]

  - name: GarantInvoicesBlocked
    interval: 1m
    input_series:
      - {series: 'garant_billing_invoices_blocked{namespace="bad"}', values: '3x90'}
      - {series: 'garant_billing_invoices_blocked{namespace="good"}', values: '3x50 0x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 50m, exp_samples: []}
      - expr: *firing
        eval_time: 70m
        exp_samples: [{labels: '{alertname="GarantInvoicesBlocked",namespace="bad"}', value: 1}]

  - name: GarantQuarantine
    interval: 1m
    input_series:
      - {series: 'garant_billing_quarantined{namespace="bad",instance="a"}', values: '1x30'}
      - {series: 'garant_billing_quarantined{namespace="bad",instance="b"}', values: '1x30'}
      - {series: 'garant_support_quarantined{namespace="bad"}', values: '2x30'}
      - {series: 'garant_support_quarantined{namespace="good"}', values: '2x5 0x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples: [{labels: '{alertname="GarantQuarantine",namespace="bad"}', value: 2}]

  - name: GarantDeadLetters, of every service
    interval: 1m
    input_series:
      - {series: 'garant_sla_dead_letters_total{namespace="bad",topic="probe.results"}', values: '0x5 1x20'}
      - {series: 'garant_billing_credit_records_total{namespace="bad",result="dead"}', values: '0x5 1x20'}
      - {series: 'garant_billing_warning_records_total{namespace="bad",result="dead"}', values: '0x30'}
      - {series: 'garant_support_records_total{namespace="bad",topic="sla.quota",result="dead"}', values: '0x5 1x20'}
      - {series: 'garant_status_records_total{namespace="bad",result="unusable"}', values: '0x5 1x20'}
      - {series: 'garant_support_records_total{namespace="good",result="dead"}', values: '3x30'}
      - {series: 'garant_support_records_total{namespace="good",result="handled"}', values: '0+9x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - expr: *firing
        eval_time: 10m
        exp_samples: [{labels: '{alertname="GarantDeadLetters",namespace="bad"}', value: 4}]

  - name: GarantDeadLetters, until they are resolved and no longer
    interval: 1m
    input_series:
      - {series: 'garant_sla_dead_letters_total{namespace="bad",topic="probe.results"}', values: '0x5 1x200'}
      - {series: 'garant_support_rejections{namespace="bad",kind="unreadable"}', values: '0x5 1x200'}
      - {series: 'garant_sla_dead_letters_total{namespace="good",topic="probe.results"}', values: '0x5 1x200'}
      - {series: 'garant_support_rejections{namespace="good",kind="unreadable"}', values: '0x5 1x2 0x200'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="GarantDeadLetters",namespace="bad"}', value: 1}]}
      - {expr: *firing, eval_time: 180m, exp_samples: [{labels: '{alertname="GarantDeadLetters",namespace="bad"}', value: 1}]}

  - name: GarantEventsRejected, from the first sample on, through a restart, until they are resolved
    interval: 1m
    input_series:
      - {series: 'garant_support_rejections{namespace="bad",kind="rejected",instance="old"}', values: '1x9 stale'}
      - {series: 'garant_support_rejections{namespace="bad",kind="rejected",instance="new"}', values: '_x25 1x4 0x10'}
      # Resolved after one restart, and then another: the number of the first instance does not come back.
      - {series: 'garant_support_rejections{namespace="good",kind="rejected",instance="old"}', values: '_ 1 stale'}
      - {series: 'garant_support_rejections{namespace="good",kind="rejected",instance="new"}', values: '_x3 0x5 stale'}
    promql_expr_test:
      - {expr: *firing, eval_time: 0m, exp_samples: &rejected [{labels: '{alertname="GarantEventsRejected",namespace="bad"}', value: 1}]}
      - {expr: *firing, eval_time: 11m, exp_samples: *rejected}
      - {expr: *firing, eval_time: 24m, exp_samples: *rejected}
      - {expr: *firing, eval_time: 29m, exp_samples: *rejected}
      - {expr: *firing, eval_time: 30m, exp_samples: []}

  - name: GarantRejectionsUnread
    interval: 1m
    input_series:
      - {series: 'garant_support_rejections_unread_seconds{namespace="bad"}', values: '0+60x20'}
      - {series: 'garant_support_rejections_unread_seconds{namespace="good",instance="a"}', values: '0+60x20'}
      - {series: 'garant_support_rejections_unread_seconds{namespace="good",instance="b"}', values: '0x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="GarantRejectionsUnread",namespace="bad"}', value: 1}]}

  - name: GarantConsumerBehind
    interval: 1m
    input_series:
      - {series: 'garant_billing_lag_records{namespace="bad",topic="sla.credits",instance="a"}', values: '0x4 2x40'}
      - {series: 'garant_billing_lag_records{namespace="good",topic="sla.quota",instance="a"}', values: '0 2 2 0 5 5 5 5 0 1 1 1 1 0 1 1 1 1 0 1 1 1 1 0 1 1 1 1 0'}
      - {series: 'garant_support_lag_records{namespace="good",topic="sla.quota",instance="a"}', values: '0x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 22m
        exp_samples: [{labels: '{alertname="GarantConsumerBehind",namespace="bad"}', value: 1}]

  - name: GarantEventsNotPublished
    interval: 1m
    input_series:
      - {series: 'garant_billing_events_unpublished_oldest_seconds{namespace="bad",instance="a"}', values: '0+60x30'}
      - {series: 'garant_support_events_unpublished_oldest_seconds{namespace="good",instance="a"}', values: '0 60 120 180 0x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 7m, exp_samples: []}
      - expr: *firing
        eval_time: 9m
        exp_samples: [{labels: '{alertname="GarantEventsNotPublished",namespace="bad"}', value: 1}]

  - name: GarantQueueFailure
    interval: 1m
    input_series:
      - {series: 'garant_queue_failures_total{namespace="bad",instance="a"}', values: '0x5 1x10'}
      - {series: 'garant_queue_failures_total{namespace="good",instance="a"}', values: '0x15'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 8m, exp_samples: [{labels: '{alertname="GarantQueueFailure",namespace="bad"}', value: 1}]}

  - name: GarantEmailsWaiting
    interval: 1m
    input_series:
      - {series: 'garant_support_outgoing_emails_oldest_seconds{namespace="bad",instance="a"}', values: '0+60x40'}
      - {series: 'garant_support_outgoing_emails_oldest_seconds{namespace="good",instance="a"}', values: '0+60x15 0x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - expr: *firing
        eval_time: 22m
        exp_samples: [{labels: '{alertname="GarantEmailsWaiting",namespace="bad"}', value: 1}]

  - name: GarantStatusPageOutdated
    interval: 1m
    input_series:
      - {series: 'garant_status_written_timestamp_seconds{namespace="bad"}', values: '0x30'}
      - {series: 'garant_status_silent{namespace="bad"}', values: '0x30'}
      - {series: 'garant_status_written_timestamp_seconds{namespace="good"}', values: '0+60x30'}
      - {series: 'garant_status_silent{namespace="good"}', values: '0x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - expr: *firing
        eval_time: 9m
        exp_samples: [{labels: '{alertname="GarantStatusPageOutdated",namespace="bad"}', value: 1}]

  - name: GarantStatusPageOutdated, where one copy is
    interval: 1m
    input_series:
      - {series: 'garant_status_copied_timestamp_seconds{namespace="bad",instance="a"}', values: '0x30'}
      - {series: 'garant_status_copied_timestamp_seconds{namespace="bad",instance="b"}', values: '0+60x30'}
      - {series: 'garant_status_copied_timestamp_seconds{namespace="good",instance="a"}', values: '0 0 120+60x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - expr: *firing
        eval_time: 9m
        exp_samples: [{labels: '{alertname="GarantStatusPageOutdated",namespace="bad"}', value: 1}]

  - name: GarantKafkaUnreachable
    interval: 1m
    input_series:
      - {series: 'garant_probe_kafka_away{namespace="bad",instance="agent"}', values: '0 1x30'}
      - {series: 'garant_status_kafka_away{namespace="bad",instance="status"}', values: '0 1x30'}
      - {series: 'garant_probe_kafka_away{namespace="good",instance="agent"}', values: '0 1x3 0x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - expr: *firing
        eval_time: 7m
        exp_samples: [{labels: '{alertname="GarantKafkaUnreachable",namespace="bad"}', value: 2}]

  - name: GarantDatabaseUnreachable
    interval: 1m
    input_series:
      - {series: 'garant_status_database_away{namespace="bad",instance="a"}', values: '0 1x30'}
      - {series: 'garant_status_database_away{namespace="good",instance="a"}', values: '0 1x3 0x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - expr: *firing
        eval_time: 7m
        exp_samples: [{labels: '{alertname="GarantDatabaseUnreachable",namespace="bad"}', value: 1}]

  - name: GarantInstanceDown
    interval: 1m
    input_series:
      - {series: 'up{job="garant",namespace="bad",instance="a"}', values: '1 0x30'}
      - {series: 'up{job="garant",namespace="good",instance="a"}', values: '1 0x3 1x30'}
      - {series: 'up{job="other",namespace="good",instance="a"}', values: '0x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - expr: *firing
        eval_time: 7m
        exp_samples: [{labels: '{alertname="GarantInstanceDown",namespace="bad"}', value: 1}]

  - name: GarantServiceDown
    interval: 1m
    input_series:
      - {series: 'garant_build_info{namespace="bad",component="sla",instance="a"}', values: '1x5 stale'}
      - {series: 'garant_build_info{namespace="good",component="sla",instance="a"}', values: '1x5 stale'}
      - {series: 'garant_build_info{namespace="good",component="sla",instance="b"}', values: '1x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples: [{labels: '{alertname="GarantServiceDown",namespace="bad"}', value: 1}]

  - name: GarantDependencyCertificateExpires
    interval: 1m
    input_series:
      - {series: 'garant_certificate_ends_timestamp_seconds{namespace="bad",certificate="GARANT_KAFKA_CA_FILE"}', values: '86400x30'}
      - {series: 'garant_certificate_expiring{namespace="bad",certificate="GARANT_KAFKA_CA_FILE"}', values: '1x30'}
      - {series: 'garant_certificate_ends_timestamp_seconds{namespace="good",certificate="GARANT_KAFKA_CA_FILE"}', values: '86400x30'}
      - {series: 'garant_certificate_expiring{namespace="good",certificate="GARANT_KAFKA_CA_FILE"}', values: '0x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples: [{labels: '{alertname="GarantDependencyCertificateExpires",namespace="bad"}', value: 1}]

  - name: GarantArchiveFailing
    interval: 1m
    input_series:
      - {series: 'kube_cronjob_status_last_schedule_time{namespace="bad",cronjob="garant-archive"}', values: '3600+60x200'}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="bad",cronjob="garant-archive"}', values: '60x200'}
      - {series: 'kube_cronjob_status_last_schedule_time{namespace="never",cronjob="eu-garant-archive"}', values: '3600x200'}
      - {series: 'kube_cronjob_status_last_schedule_time{namespace="good",cronjob="garant-archive"}', values: '3600x200'}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="good",cronjob="garant-archive"}', values: '60x5 3900x195'}
      - {series: 'kube_cronjob_status_last_schedule_time{namespace="good",cronjob="mail-archive"}', values: '3600x200'}
    promql_expr_test:
      - {expr: *firing, eval_time: 179m, exp_samples: []}
      - expr: *firing
        eval_time: 181m
        exp_samples:
          - {labels: '{alertname="GarantArchiveFailing",namespace="bad"}', value: 1}
          - {labels: '{alertname="GarantArchiveFailing",namespace="never"}', value: 1}

  - name: GarantVolumeFilling
    interval: 1m
    input_series:
      - {series: 'kubelet_volume_stats_available_bytes{namespace="bad",persistentvolumeclaim="spool-garant-probe-zurich-0"}', values: '100x30'}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="bad",persistentvolumeclaim="spool-garant-probe-zurich-0"}', values: '1000x30'}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="good",persistentvolumeclaim="spool-garant-probe-zurich-0"}', values: '200x30'}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="good",persistentvolumeclaim="spool-garant-probe-zurich-0"}', values: '1000x30'}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="good",persistentvolumeclaim="data-other"}', values: '1x30'}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="good",persistentvolumeclaim="data-other"}', values: '1000x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples: [{labels: '{alertname="GarantVolumeFilling",namespace="bad"}', value: 1}]
