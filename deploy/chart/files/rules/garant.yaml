# Alerts: severity "page" is for whoever is on call, "ticket" for the next working day. Each has a runbook in
# docs/operations/runbooks. The rules read the metrics of jobs called "garant" (see docs/operations/alerts.md). Several
# instances of a service read the same numbers from one database, so these are taken as a maximum, never summed.
groups:
  - name: garant-recorded
    rules:
      - record: garant:projection_age_seconds:max
        expr: max by (namespace, projection) (garant_sla_projection_age_seconds)
      - record: garant:projection_partitions_missing:sum
        expr: max by (namespace, projection) (garant_sla_projection_partitions_expected) - sum by (namespace, projection) (garant_sla_projection_partitions)
      - record: garant:probe_results:rate5m
        expr: sum by (namespace) (rate(garant_sla_probe_results_total[5m]))
      - record: garant:targets:sum
        expr: sum by (namespace, state) (garant_sla_targets)
      - record: garant:silent_targets:sum
        expr: sum by (namespace, location) (garant_sla_silent_targets)
      - record: garant:outbox_oldest_seconds:max
        expr: >-
          label_replace(max by (namespace) (garant_billing_events_unpublished_oldest_seconds), "component", "billing", "", "")
          or label_replace(max by (namespace) (garant_support_events_unpublished_oldest_seconds), "component", "support", "", "")
      - record: garant:emails_oldest_seconds:max
        expr: max by (namespace) (garant_support_outgoing_emails_oldest_seconds)
      - record: garant:lag_records:sum
        expr: >-
          label_replace(sum by (namespace, topic) (garant_billing_lag_records), "component", "billing", "", "")
          or label_replace(sum by (namespace, topic) (garant_support_lag_records), "component", "support", "", "")
      - record: garant:quarantined:max
        expr: >-
          label_replace(max by (namespace) (garant_billing_quarantined), "component", "billing", "", "")
          or label_replace(max by (namespace) (garant_support_quarantined), "component", "support", "", "")
      # While no instance of support answers, this keeps its own last value for an hour: a restart does not end the alert.
      - record: garant:rejections:max
        expr: >-
          max by (namespace, kind) (garant_support_rejections)
          or max by (namespace, kind) (garant:rejections:max) and on (namespace) max_over_time(garant_support_rejections[1h])
      # The same for these three, while no instance of the status service is up to date.
      - record: garant:target_down_since:min
        expr: >-
          min by (namespace, target) (garant_status_target_state_since_timestamp_seconds{state="down"})
          or (garant:target_down_since:min unless on (namespace) garant_status_targets_known == 1)
          and on (namespace) max_over_time(garant_status_targets_known[1h]) == 1
      - record: garant:budget_used:max
        expr: >-
          max by (namespace, target) (garant_status_budget_used_ratio)
          or (garant:budget_used:max unless on (namespace) garant_status_figures_available == 1)
          and on (namespace) max_over_time(garant_status_figures_available[1h]) == 1
      - record: garant:outage_credit_at:min
        expr: >-
          min by (namespace, target) (garant_status_outage_credit_timestamp_seconds)
          or (garant:outage_credit_at:min unless on (namespace) garant_status_figures_available == 1)
          and on (namespace) max_over_time(garant_status_figures_available[1h]) == 1
      - record: garant:dead_letters:increase1h
        expr: >-
          label_replace(sum by (namespace) (increase(garant_sla_dead_letters_total[1h])), "component", "sla", "", "")
          or label_replace(sum by (namespace) (increase(garant_billing_credit_records_total{result="dead"}[1h])) + sum by (namespace) (increase(garant_billing_warning_records_total{result="dead"}[1h])), "component", "billing", "", "")
          or label_replace(sum by (namespace) (increase(garant_support_records_total{result="dead"}[1h])), "component", "support", "", "")
          or label_replace(sum by (namespace) (increase(garant_status_records_total{result="unusable"}[1h])), "component", "status", "", "")

  - name: garant-promises
    rules:
      - alert: GarantTargetDown
        expr: time() - garant:target_down_since:min
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.target }} is down."
          description: Its locations agree, and no maintenance is announced. It has been down for {{ $value | humanizeDuration }}.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantTargetDown.md
      - alert: GarantOutageNearingCredit
        expr: garant:outage_credit_at:min - time() < 1800
        labels: {severity: page}
        annotations:
          summary: "The outage of {{ $labels.target }} {{ if gt $value 0.0 }}earns a credit in {{ $value | humanizeDuration }}{{ else }}has earned a credit{{ end }}."
          description: It is about as long as the terms allow a single outage to be.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantOutageNearingCredit.md
      - alert: GarantBudgetHalfUsed
        expr: garant:budget_used:max >= 0.5 < 0.9
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.target }} has used {{ $value | humanizePercentage }} of an error budget."
          description: At least one customer has half of the period's downtime left, or less.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantBudgetHalfUsed.md
      - alert: GarantBudgetNearlyUsed
        expr: garant:budget_used:max >= 0.9
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.target }} has used {{ $value | humanizePercentage }} of an error budget."
          description: At least one customer has a tenth of the period's downtime left, or less. Above 100% the promise is broken.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantBudgetNearlyUsed.md
      - alert: GarantUrgentTicket
        expr: max by (namespace) (garant_support_tickets_highest_severity_waiting) > 0
        labels: {severity: page}
        annotations:
          summary: "Tickets of the highest severity without a response: {{ $value }}."
          description: A customer says that they cannot work.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantUrgentTicket.md
      - alert: GarantFiguresUnavailable
        expr: max by (namespace, instance) (garant_status_figures_available) == 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has no figures for customers."
          description: Budgets, reports, statements and the portal's figures are missing there, and it warns of no budget.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantFiguresUnavailable.md
      - alert: GarantStaffAlertsWaiting
        expr: max by (namespace) (garant_status_alerts_waiting_oldest_seconds) > 900
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: An alert to staff has waited for {{ $value | humanizeDuration }}.
          description: Support or a webhook does not take it. Whoever relies on that email or chat is not told.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantStaffAlertsWaiting.md
      - alert: GarantStatementsWaiting
        expr: max by (namespace) (garant_billing_customer_emails_oldest_seconds) > 12 * 3600
        labels: {severity: ticket}
        annotations:
          summary: A statement or an email about a credit has been due for {{ $value | humanizeDuration }}.
          description: Billing tries again. Invoices and credits do not wait for it.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantStatementsWaiting.md
      - alert: GarantStaffAlertsNotEmailed
        expr: sum by (namespace, result) (increase(garant_status_alert_emails_total{result=~"no recipient|refused|given up"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "An alert to staff was not emailed: {{ $labels.result }}."
          description: It is not tried again. `garant alert list` shows what it said.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantStaffAlertsNotEmailed.md

  - name: garant-sla
    rules:
      - alert: GarantProjectionBehind
        expr: garant:projection_age_seconds:max > 60
        for: 5m
        labels: {severity: page}
        annotations:
          summary: The {{ $labels.projection }} projection is {{ $value | humanizeDuration }} behind.
          description: Outages, credits and deadlines are late by that much. Nothing is lost.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantProjectionBehind.md
      - alert: GarantProjectionStuck
        expr: >-
          max by (namespace, projection, partition) (garant_sla_projection_lag_records) > 0
          and max by (namespace, projection, partition) (changes(garant_sla_projection_position[5m])) == 0
          or max by (namespace, projection) (garant_sla_projection_stalled_seconds) > 60
        for: 5m
        labels: {severity: page}
        annotations:
          summary: The {{ $labels.projection }} projection does not advance{{ if $labels.partition }} in partition {{ $labels.partition }}{{ end }}.
          description: It has events to process and processes none. Customers in that partition get no outages, credits or deadlines.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantProjectionStuck.md
      - alert: GarantPartitionsUnowned
        expr: garant:projection_partitions_missing:sum > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: No instance processes {{ $value }} partitions of the {{ $labels.projection }} projection.
          description: Instances are missing, need long to restore, or wait for instances of an older version to end.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantPartitionsUnowned.md
      - alert: GarantEventsOverdue
        expr: time() - min by (namespace, partition) (garant_sla_next_due_timestamp_seconds) > 300
        for: 5m
        labels: {severity: page}
        annotations:
          summary: An event of journal partition {{ $labels.partition }} is {{ $value | humanizeDuration }} overdue.
          description: A month, a credit, a deadline or a new quota was due, and the SLA projection has not published it.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantEventsOverdue.md
      - alert: GarantJournalWriterBehind
        expr: min by (namespace, partition, topic) (min_over_time(garant_sla_journal_writer_lag_records[10m])) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: Events of {{ $labels.topic }} do not reach journal partition {{ $labels.partition }}.
          description: Nothing is computed from an event before it is in the journal.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantJournalWriterBehind.md
      - alert: GarantSlotUndecided
        expr: max by (namespace) (garant_sla_oldest_undecided_slot_seconds) > 2700
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: A slot has been undecided for {{ $value | humanizeDuration }}.
          description: No slot waits for votes longer than 15 minutes, or 30 after a silence. An agent delivers old results, or none arrive.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantSlotUndecided.md
      - alert: GarantDigestsDiffer
        expr: >-
          (max by (namespace, partition) (garant_sla_journal_position) == min by (namespace, partition) (garant_sla_journal_position))
          and max by (namespace, partition) (garant_sla_journal_digest) != min by (namespace, partition) (garant_sla_journal_digest)
          or (max by (namespace, partition) (garant_sla_journal_position) == max by (namespace, partition) (garant_sla_journal_position offset 5m))
          and max by (namespace, partition) (garant_sla_journal_digest) != max by (namespace, partition) (garant_sla_journal_digest offset 5m)
          and count by (namespace, partition) (garant_sla_journal_digest) == 1
          and count by (namespace, partition) (garant_sla_journal_digest offset 5m) == 1
        labels: {severity: page}
        annotations:
          summary: Journal partition {{ $labels.partition }} has two digests at position {{ $value }}.
          description: Two instances have processed the same journal and reached different results. One of them is wrong.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantDigestsDiffer.md
      - alert: GarantUpgradeWaiting
        expr: max by (namespace) (garant_sla_waiting_for_other_rules) == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: An SLA service with new rules waits for the old ones to end.
          description: An upgrade has not finished, or an instance of an old version still runs.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantUpgradeWaiting.md

  - name: garant-probes
    rules:
      - alert: GarantNoProbeResults
        expr: garant:probe_results:rate5m == 0 and sum by (namespace) (garant_sla_targets) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: No probe results arrive.
          description: Nobody sees outages. The time counts as unmeasured until agents deliver what they have stored.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantNoProbeResults.md
      - alert: GarantLocationNotReporting
        expr: garant:silent_targets:sum > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Location {{ $labels.location }} does not report {{ $value }} targets.
          description: The other locations decide without it. With two of three gone, one network decides alone.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantLocationNotReporting.md
      - alert: GarantProbeResultsLost
        expr: sum by (namespace, instance) (increase(garant_probe_dropped_records_total[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: Agent {{ $labels.instance }} has deleted {{ $value | humanize }} results.
          description: Its spool is full, usually because Kafka was away for too long. These results are lost.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantProbeResultsLost.md
      - alert: GarantAgentOffline
        expr: max by (namespace, instance) (garant_probe_reference_problem or garant_probe_network_gone) == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: Agent {{ $labels.instance }} does not reach its reference hosts.
          description: Either its network is gone and it reports failed checks as unknown, or a reference host has never answered.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantAgentOffline.md
      - alert: GarantCheckUnknown
        # GarantAgentOffline tells of a lost network once, instead of once for each target.
        expr: |-
          max by (namespace, location, target, reason) (
            (time() - garant_probe_check_unknown_since_timestamp_seconds{reason!="agent: no network"})
            * on (job, namespace, instance) group_left (location) garant_probe_info
          ) > 15 * 60
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.target }} is unknown at {{ $labels.location }}: {{ $labels.reason }}."
          description: This location has had no vote for {{ $value | humanizeDuration }}. If none has one, an outage goes unnoticed.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantCheckUnknown.md
      - alert: GarantCheckWarning
        expr: max by (namespace, target, check, reason) (garant_probe_check_warning) == 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.target }} is up, with a warning: {{ $labels.reason }}."
          description: Browsers can use it, so it is no outage. Other clients may fail.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantCheckWarning.md
      - alert: GarantRequestsUncounted
        expr: |-
          max by (namespace, location) (
            garant_probe_request_problems * on (job, namespace, instance) group_left (location) garant_probe_info
          ) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "The agent at {{ $labels.location }} cannot count all requests."
          description: Failed requests that are not counted earn no credit. The agent's /ready says why.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantRequestsUncounted.md
      - alert: GarantCertificateExpires
        expr: min by (namespace, target, check) (garant_probe_certificate_ends_timestamp_seconds) - time() < 14 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: The certificate of {{ $labels.target }} expires in {{ $value | humanizeDuration }}.
          description: Once it has expired, the check fails and customers get credits.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantCertificateExpires.md

  - name: garant-staff
    rules:
      - alert: GarantResponseDueSoon
        expr: (min by (namespace) (garant_support_next_deadline_timestamp_seconds) - time()) < 900
        labels: {severity: page}
        annotations:
          summary: A first response is due in {{ $value | humanizeDuration }}.
          description: Somebody has to answer the ticket, or the promise is broken.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantResponseDueSoon.md
      - alert: GarantResponseMissed
        expr: max by (namespace) (garant_support_tickets{response="missed"}) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Open tickets whose first response was missed: {{ $value }}."
          description: The promise to these customers is broken, and they still wait.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantResponseMissed.md
      - alert: GarantResolutionDueSoon
        expr: (min by (namespace) (garant_support_next_resolution_timestamp_seconds) - time()) < 900
        labels: {severity: page}
        annotations:
          summary: A resolution is due in {{ $value | humanizeDuration }}.
          description: Somebody has to resolve and close the ticket, or the promise is broken.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantResolutionDueSoon.md
      - alert: GarantResolutionMissed
        expr: max by (namespace) (garant_support_resolutions{resolution="missed"}) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Open tickets whose resolution was missed: {{ $value }}."
          description: The promise to these customers is broken, and they still wait.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantResolutionMissed.md
      - alert: GarantCreditsHeld
        expr: max by (namespace) (garant_billing_held_oldest_seconds) > 3600
        labels: {severity: ticket}
        annotations:
          summary: A credit has been held for {{ $value | humanizeDuration }}.
          description: It went beyond a daily limit, or needs a review. The customer does not get it until somebody releases it.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantCreditsHeld.md
      - alert: GarantCreditsNotTransferred
        expr: max by (namespace) (garant_billing_transfer_problems) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Credits that the other billing system does not have: {{ $value }}."
          description: It does not answer, refuses them, or waits for a person. The customers do not get them meanwhile.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantCreditsNotTransferred.md
      - alert: GarantInvoicesBlocked
        expr: max by (namespace) (garant_billing_invoices_blocked) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Invoices that cannot be issued: {{ $value }}."
          description: Something is missing, such as a customer's address or an account number. All others go out.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantInvoicesBlocked.md
      - alert: GarantQuarantine
        expr: garant:quarantined:max > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "In quarantine of {{ $labels.component }}: {{ $value }}."
          description: Emails of unknown senders, or credits that contradict the ledger, need a decision.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantQuarantine.md
      - alert: GarantEventsRejected
        expr: max by (namespace) (garant:rejections:max{kind="rejected"}) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Rejected events that nobody has resolved: {{ $value }}."
          description: A subscription, ticket, correction or terms had no effect, though its sender may think so. `garant rejection list` says which and why.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantEventsRejected.md
      - alert: GarantDeadLetters
        # The counters are for the status service, which writes no dead letters, and for when support has no number.
        expr: >-
          max by (namespace) (garant:rejections:max{kind="unreadable"}) > 0
          or garant:dead_letters:increase1h{component="status"} > 0
          or (garant:dead_letters:increase1h > 0 unless on (namespace) garant:rejections:max)
        labels: {severity: ticket}
        annotations:
          summary: "{{ if $labels.component }}{{ $labels.component }} could not read a record{{ else }}Unreadable records that nobody has resolved: {{ $value }}{{ end }}."
          description: Something writes records to our topics that are not valid events. `garant rejection list` says which and why.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantDeadLetters.md
      - alert: GarantRejectionsUnread
        expr: min by (namespace) (garant_support_rejections_unread_seconds) > 600
        labels: {severity: ticket}
        annotations:
          summary: Support has not read rejected events for {{ $value | humanizeDuration }}.
          description: New ones neither alert nor stand on Today. Usually a permission in Kafka is missing.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantRejectionsUnread.md

  - name: garant-services
    rules:
      - alert: GarantConsumerBehind
        expr: min_over_time(garant:lag_records:sum[10m]) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.component }} does not keep up with {{ $labels.topic }}."
          description: Credits are not booked, deadlines not shown, or notifications not written.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantConsumerBehind.md
      - alert: GarantEventsNotPublished
        expr: garant:outbox_oldest_seconds:max > 120
        for: 5m
        labels: {severity: page}
        annotations:
          summary: An event of {{ $labels.component }} has waited for Kafka for {{ $value | humanizeDuration }}.
          description: Subscriptions or tickets are in its database but not in the journal, so nothing is computed from them.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantEventsNotPublished.md
      - alert: GarantQueueFailure
        # The second part sees a failure that came before a new pod's first scrape.
        expr: >-
          sum by (namespace, job) (increase(garant_queue_failures_total[1d])) > 0
          or sum by (namespace, job) (garant_queue_failures_total unless garant_queue_failures_total offset 1d) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.job }} has set aside an email, a webhook call or a call to another service."
          description: It failed unexpectedly within the last day. The others go on.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantQueueFailure.md
      - alert: GarantEmailsWaiting
        expr: garant:emails_oldest_seconds:max > 900
        for: 5m
        labels: {severity: page}
        annotations:
          summary: An email has waited for {{ $value | humanizeDuration }}.
          description: The mail relay does not accept it. Customers are told too late about deadlines and quotas.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantEmailsWaiting.md
      - alert: GarantStatusPageOutdated
        expr: >-
          time() - max by (namespace) (garant_status_written_timestamp_seconds) > 120
          or time() - min by (namespace) (garant_status_copied_timestamp_seconds) > 120
          or max by (namespace) (garant_status_silent) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: The status page is outdated.
          description: It says how old it is, but may not show what is down now.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantStatusPageOutdated.md
      - alert: GarantKafkaUnreachable
        expr: max by (namespace, instance) ({__name__=~"garant_status_kafka_away|garant_probe_kafka_away"}) == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not reach Kafka."
          description: Agents store results on disk, services wait. Nothing is computed meanwhile.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantKafkaUnreachable.md
      - alert: GarantDatabaseUnreachable
        expr: max by (namespace, instance) (garant_status_database_away) == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: The status service does not reach its database.
          description: The page stays up. Billing and support end without their database.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantDatabaseUnreachable.md
      - alert: GarantInstanceDown
        expr: up{job="garant"} == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          description: The instance is down or hangs, or Prometheus may not reach it. Others may do its work.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantInstanceDown.md
      - alert: GarantServiceDown
        expr: >-
          group by (namespace, component) (max_over_time(garant_build_info[1d]))
          unless group by (namespace, component) (garant_build_info)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: No instance of {{ $labels.component }} is left.
          description: There was one within the last day, and nobody does its work now.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantServiceDown.md
      - alert: GarantDependencyCertificateExpires
        expr: >-
          min by (namespace, certificate)
          (garant_certificate_ends_timestamp_seconds and garant_certificate_expiring == 1)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: The certificate of {{ $labels.certificate }} is valid only until {{ $value | humanizeTimestamp }}.
          description: After that, services can open no new connection that depends on it.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantDependencyCertificateExpires.md

      - alert: GarantArchiveFailing
        expr: >-
          max by (namespace, cronjob) (kube_cronjob_status_last_schedule_time{cronjob=~".*garant.*-archive"})
          unless on (namespace, cronjob)
          kube_cronjob_status_last_successful_time >= kube_cronjob_status_last_schedule_time
        for: 3h
        labels: {severity: ticket}
        annotations:
          summary: The job {{ $labels.cronjob }} has not succeeded for three hours.
          description: If Kafka is lost now, so is everything since the job's last success.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantArchiveFailing.md
      - alert: GarantVolumeFilling
        expr: >-
          kubelet_volume_stats_available_bytes{persistentvolumeclaim=~".*garant.*"}
          / kubelet_volume_stats_capacity_bytes{persistentvolumeclaim=~".*garant.*"} < 0.15
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Volume {{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} left.
          description: A full spool deletes results; a full Kafka or PostgreSQL stores nothing more.
          runbook_url: http://127.0.0.1:28085/manual/docs/operations/runbooks/GarantVolumeFilling.md
