"""The current location of each module, name and method that has moved since it was released."""

MODULES = {
    "cli.audit.advice": "cli.audit.checks.advice",
    "cli.audit.billing_credits": "cli.audit.checks.billing_credits",
    "cli.audit.checks.topic_source": "cli.archive.topic_source",
    "cli.audit.deductions": "cli.audit.checks.deductions",
    "cli.audit.findings": "cli.audit.checks.findings",
    "cli.audit.input_events": "cli.audit.checks.input_events",
    "cli.audit.published_changes": "cli.audit.checks.published_changes",
    "cli.audit.state_changes": "cli.audit.checks.state_changes",
    "cli.audit.stripe_prices": "cli.audit.checks.stripe_prices",
    "cli.audit.topic_source": "cli.archive.topic_source",
    "cli.audit.uptime_replay": "cli.audit.checks.uptime_replay",
    "cli.audit.verification": "cli.audit.checks.verification",
    "cli.audit.whole_chain": "cli.audit.checks.whole_chain",
    "cli.commands.options": "cli.terminal.options",
    "cli.commands.output": "cli.terminal.output",
    "cli.commands.typed_values": "cli.terminal.typed_values",
    "services.billing.accepted_terms": "services.billing.subscriptions.accepted_terms",
    "services.billing.awaited_months": "services.billing.subscriptions.awaited_months",
    "services.billing.change_cache": "services.billing.runtime.change_cache",
    "services.billing.claims": "services.billing.credits.claims",
    "services.billing.claims.api": "services.billing.credits.claims.api",
    "services.billing.claims.coverage": "services.billing.credits.claims.coverage",
    "services.billing.claims.record": "services.billing.credits.claims.store",
    "services.billing.closed_months": "services.billing.subscriptions.closed_months",
    "services.billing.connectors": "services.billing.transfers.connectors",
    "services.billing.connectors.connector": "services.billing.transfers.connectors.connector",
    "services.billing.connectors.csv_file": "services.billing.transfers.connectors.csv_file",
    "services.billing.connectors.diagnose_csv": "services.billing.transfers.connectors.csv_file.diagnosis",
    "services.billing.connectors.diagnose_stripe": "services.billing.transfers.connectors.stripe.diagnosis",
    "services.billing.connectors.diagnose_tryton": "services.billing.transfers.connectors.tryton.diagnosis",
    "services.billing.connectors.diagnose_webhook": "services.billing.transfers.connectors.webhook.diagnosis",
    "services.billing.connectors.spreadsheet": "services.billing.transfers.connectors.csv_file.spreadsheet",
    "services.billing.connectors.stripe": "services.billing.transfers.connectors.stripe",
    "services.billing.connectors.stripe.amounts": "services.billing.transfers.connectors.stripe.amounts",
    "services.billing.connectors.stripe.api": "services.billing.transfers.connectors.stripe.client",
    "services.billing.connectors.stripe.connector": "services.billing.transfers.connectors.stripe.connector",
    "services.billing.connectors.stripe.credit_notes": (
        "services.billing.transfers.connectors.stripe.credit_notes"
    ),
    "services.billing.connectors.stripe.invoices": "services.billing.transfers.connectors.stripe.invoices",
    "services.billing.connectors.stripe.placed_credits": (
        "services.billing.transfers.connectors.stripe.placed_credits"
    ),
    "services.billing.connectors.stripe.refunds": "services.billing.transfers.connectors.stripe.refunds",
    "services.billing.connectors.stripe.settings": "services.billing.transfers.connectors.stripe.settings",
    "services.billing.connectors.stripe.taxes": "services.billing.transfers.connectors.stripe.taxes",
    "services.billing.connectors.tryton": "services.billing.transfers.connectors.tryton",
    "services.billing.connectors.tryton_charge": "services.billing.transfers.connectors.tryton.charge",
    "services.billing.connectors.tryton_client": "services.billing.transfers.connectors.tryton.client",
    "services.billing.connectors.webhook": "services.billing.transfers.connectors.webhook",
    "services.billing.credit_balances": "services.billing.credits.balances",
    "services.billing.credit_conditions": "services.billing.credits.conditions",
    "services.billing.credit_events": "services.billing.credits.events",
    "services.billing.credit_ledger": "services.billing.credits.ledger",
    "services.billing.credit_limits": "services.billing.credits.limits",
    "services.billing.credit_links": "services.billing.credits.links",
    "services.billing.credit_notes": "services.billing.invoices.credit_notes",
    "services.billing.credit_sums": "services.billing.credits.sums",
    "services.billing.credit_transfers": "services.billing.transfers.jobs",
    "services.billing.credits_api": "services.billing.credits.api",
    "services.billing.customer_api": "services.billing.customers.api",
    "services.billing.factur_x_metadata": "services.billing.invoices.documents.factur_x_metadata",
    "services.billing.final_invoices": "services.billing.invoices.final_invoices",
    "services.billing.find_credits": "services.billing.credits.search",
    "services.billing.held_credits": "services.billing.credits.holds.release",
    "services.billing.holds": "services.billing.credits.holds",
    "services.billing.holds.api": "services.billing.credits.holds.api",
    "services.billing.holds.reasons": "services.billing.credits.holds.reasons",
    "services.billing.holds.store": "services.billing.credits.holds.store",
    "services.billing.holds.unmeasured": "services.billing.credits.holds.unmeasured",
    "services.billing.holds.unpromised": "services.billing.credits.holds.unpromised",
    "services.billing.imports.holds": "services.billing.invoices.import_holds",
    "services.billing.imports.store_rows": "services.billing.imports.store",
    "services.billing.imports.waiting_terms": "services.billing.invoices.waiting_terms",
    "services.billing.invoice_document": "services.billing.invoices.documents.document",
    "services.billing.invoice_draft": "services.billing.invoices.draft",
    "services.billing.invoice_emails": "services.billing.invoices.emails",
    "services.billing.invoice_pdf": "services.billing.invoices.documents.pdf",
    "services.billing.invoice_preview": "services.billing.invoices.preview",
    "services.billing.invoice_schedule": "services.billing.invoices.schedule",
    "services.billing.invoiced_terms": "services.billing.invoices.invoiced_terms",
    "services.billing.issue_invoices": "services.billing.invoices.issue",
    "services.billing.lost_invoices": "services.billing.restore.lost_invoices",
    "services.billing.parties": "services.billing.customers.parties",
    "services.billing.plans": "services.billing.subscriptions.plans",
    "services.billing.price_settlement": "services.billing.invoices.price_settlement",
    "services.billing.price_waivers": "services.billing.invoices.price_waivers",
    "services.billing.published_subscriptions": "services.billing.subscriptions.published",
    "services.billing.qr_bill": "services.billing.invoices.documents.qr_bill",
    "services.billing.quarantine": "services.billing.credits.quarantine",
    "services.billing.quota_warnings": "services.billing.subscriptions.quota_warnings",
    "services.billing.restore_api": "services.billing.restore.api",
    "services.billing.restore_database": "services.billing.restore.database",
    "services.billing.restore_invoices": "services.billing.restore.invoices",
    "services.billing.restore_transfers": "services.billing.restore.transfers",
    "services.billing.restored_events": "services.billing.credits.restored_events",
    "services.billing.rounds": "services.billing.runtime.rounds",
    "services.billing.seller": "services.billing.customers.seller",
    "services.billing.seller.api": "services.billing.customers.seller.api",
    "services.billing.seller.currencies": "services.billing.subscriptions.currencies",
    "services.billing.seller.preview": "services.billing.invoices.seller_preview",
    "services.billing.seller.store": "services.billing.customers.seller.store",
    "services.billing.settlements": "services.billing.invoices.settlements",
    "services.billing.startup_gate": "services.billing.restore.startup_gate",
    "services.billing.statements.emails.sender": "services.billing.statements.emails.jobs",
    "services.billing.statements.emails.switches": "services.billing.customers.email_switches",
    "services.billing.statements.printable": "services.billing.invoices.documents.printable",
    "services.billing.subscription_state": "services.billing.subscriptions.state",
    "services.billing.target_dependents": "services.billing.subscriptions.target_dependents",
    "services.billing.transfer_payouts": "services.billing.transfers.payouts",
    "services.billing.transfer_schedule": "services.billing.transfers.schedule",
    "services.billing.typesetting": "services.billing.invoices.documents.typesetting",
    "services.billing.undelivered_invoices": "services.billing.invoices.undelivered",
    "services.billing.vat": "services.billing.customers.vat",
    "services.billing.work_poller": "services.billing.runtime.work_poller",
    "services.billing.write_offs": "services.billing.credits.write_offs",
    "services.billing.write_offs.amounts": "services.billing.credits.write_offs.amounts",
    "services.billing.write_offs.entries": "services.billing.credits.write_offs.entries",
    "services.billing.write_offs.schedule": "services.billing.invoices.write_offs",
    "services.console.access.email_sign_in": "services.console.staff.email_sign_in",
    "services.console.access.people": "services.console.people",
    "services.console.access.sign_in": "services.console.staff.sign_in",
    "services.console.access_errors": "services.console.access.errors",
    "services.console.assets": "services.console.pages.assets",
    "services.console.background.tasks": "shared.runtime.background_tasks",
    "services.console.background_tasks": "shared.runtime.background_tasks",
    "services.console.browser_security": "services.console.access.browser_security",
    "services.console.budgets": "services.console.lookups.budgets",
    "services.console.colleagues": "services.console.lookups.colleagues",
    "services.console.console_zone": "services.console.lookups.zone",
    "services.console.credit_explanations": "services.console.background.credit_explanations",
    "services.console.customer_emails_page": "services.console.screens.system.customer_emails_page",
    "services.console.customers": "services.console.lookups.customers",
    "services.console.diagnose_sign_in": "services.console.access.diagnose_sign_in",
    "services.console.evidence_files": "services.console.background.evidence_files",
    "services.console.forms": "services.console.pages.forms",
    "services.console.live_updates": "services.console.pages.live_updates",
    "services.console.lookups.conditions": "services.console.staff.conditions",
    "services.console.menu": "services.console.staff.menu",
    "services.console.openid_connect": "services.console.access.openid_connect",
    "services.console.page_context": "services.console.pages.context",
    "services.console.page_renderer": "services.console.pages.renderer",
    "services.console.palette": "services.console.staff.palette",
    "services.console.pdf_response": "services.console.pages.pdf_response",
    "services.console.progress_response": "services.console.pages.progress_response",
    "services.console.rejections": "services.console.screens.today.rejections",
    "services.console.roles": "services.console.access.roles",
    "services.console.screen": "services.console.staff.screen",
    "services.console.screens.customers.customer_rows": "shared.figures.customer_rows",
    "services.console.seller_page": "services.console.screens.system.seller_page",
    "services.console.service_health": "services.console.lookups.service_health",
    "services.console.sessions": "services.console.access.sessions",
    "services.console.setup_steps": "services.console.screens.today.setup_steps",
    "services.console.sign_in": "services.console.staff.sign_in",
    "services.console.staff_request": "services.console.staff.request",
    "services.console.subscription_tasks": "services.console.screens.today.subscription_tasks",
    "services.console.task": "services.console.staff.task",
    "services.console.terms_comparisons": "services.console.background.terms_comparisons",
    "services.probe.addresses": "services.probe.checks.addresses",
    "services.probe.check_notices": "services.probe.results.check_notices",
    "services.probe.check_result": "services.probe.checks.check_result",
    "services.probe.config": "services.probe.configuration.agents_file",
    "services.probe.configured_targets": "services.probe.configuration.configured_targets",
    "services.probe.connect": "services.probe.checks.connect",
    "services.probe.declarations": "services.probe.results.declarations",
    "services.probe.host_names": "services.probe.checks.host_names",
    "services.probe.http": "services.probe.checks.http",
    "services.probe.icmp": "services.probe.checks.icmp",
    "services.probe.name_servers": "services.probe.checks.name_servers",
    "services.probe.name_servers.control": "services.probe.checks.name_servers.control",
    "services.probe.name_servers.direct_lookup": "services.probe.checks.name_servers.direct_lookup",
    "services.probe.name_servers.query": "services.probe.checks.name_servers.query",
    "services.probe.outbox": "services.probe.results.outbox",
    "services.probe.prometheus.config": "services.probe.configuration.prometheus",
    "services.probe.prometheus.diagnose": "services.probe.diagnose_prometheus",
    "services.probe.publisher": "services.probe.results.publisher",
    "services.probe.references": "services.probe.results.references",
    "services.probe.request_headers": "services.probe.checks.request_headers",
    "services.probe.spool": "services.probe.results.spool",
    "services.probe.tcp": "services.probe.checks.tcp",
    "services.probe.web": "services.probe.checks.web",
    "services.probe.web.authorities": "services.probe.configuration.authorities",
    "services.probe.web.body": "services.probe.checks.web.body",
    "services.probe.web.challenges": "services.probe.checks.web.challenges",
    "services.probe.web.client": "services.probe.checks.web.client",
    "services.probe.web.connection": "services.probe.checks.web.connection",
    "services.probe.web.cookies": "services.probe.checks.web.cookies",
    "services.probe.web.http1": "services.probe.checks.web.http1",
    "services.probe.web.http2": "services.probe.checks.web.http2",
    "services.probe.web.intermediates": "services.probe.checks.web.intermediates",
    "services.probe.web.page": "services.probe.checks.web.page",
    "services.probe.web.redirects": "services.probe.checks.web.redirects",
    "services.probe.web.refresh": "services.probe.checks.web.refresh",
    "services.probe.web.response": "services.probe.checks.web.response",
    "services.probe.web.text": "services.probe.checks.web.text",
    "services.probe.web.tls": "services.probe.checks.web.tls",
    "services.probe.web.url": "services.probe.checks.web.url",
    "services.probe.web.verdict": "services.probe.checks.web.verdict",
    "services.sla.audit.calculation": "services.sla.audit.explain.calculation",
    "services.sla.audit.credit_proof": "services.sla.audit.explain.credit_proof",
    "services.sla.audit.credit_revisions": "services.sla.checkpoints.credit_revisions",
    "services.sla.audit.explanation": "services.sla.audit.explain.explanation",
    "services.sla.audit.fee_and_cap": "services.sla.audit.explain.fee_and_cap",
    "services.sla.audit.journal": "services.sla.runtime.journal",
    "services.sla.audit.late_facts": "services.sla.late_facts",
    "services.sla.audit.late_facts.facts": "services.sla.late_facts.facts",
    "services.sla.audit.late_facts.finder": "services.sla.late_facts.finder",
    "services.sla.audit.late_facts.outcomes": "services.sla.late_facts.outcomes",
    "services.sla.audit.late_facts.rebuild": "services.sla.late_facts.rebuild",
    "services.sla.audit.late_facts.rule": "services.sla.late_facts.rule",
    "services.sla.audit.late_ticket": "services.sla.audit.explain.late_ticket",
    "services.sla.audit.location_results": "services.sla.audit.explain.location_results",
    "services.sla.audit.period_figures": "services.sla.figures.period_figures",
    "services.sla.audit.probe_evidence": "services.sla.audit.explain.probe_evidence",
    "services.sla.audit.promise": "services.sla.audit.explain.promise",
    "services.sla.audit.quick_explanation": "services.sla.audit.explain.quick_explanation",
    "services.sla.audit.request_sums": "services.sla.audit.explain.request_sums",
    "services.sla.audit.revision_causes": "services.sla.audit.explain.revision_causes",
    "services.sla.audit.ungranted_credit": "services.sla.audit.explain.ungranted_credit",
    "services.sla.consumer_group": "services.sla.runtime.consumer_group",
    "services.sla.fetching": "services.sla.runtime.fetching",
    "services.sla.fetching.gzip_batches": "services.sla.runtime.fetching.gzip_batches",
    "services.sla.fetching.range_reader": "services.sla.runtime.fetching.range_reader",
    "services.sla.fetching.record_runs": "services.sla.runtime.fetching.record_runs",
    "services.sla.gauges": "services.sla.runtime.gauges",
    "services.sla.journal_entries": "services.sla.runtime.journal_entries",
    "services.sla.journal_repair": "services.sla.audit.journal_repair",
    "services.sla.journal_routing": "services.sla.runtime.journal_routing",
    "services.sla.journal_writer": "services.sla.runtime.journal_writer",
    "services.sla.metrics": "services.sla.runtime.metrics",
    "services.sla.partition_ownership": "services.sla.runtime.partition_ownership",
    "services.sla.projections.availability": "services.sla.projections.measures.availability",
    "services.sla.projections.caps": "services.sla.projections.promises.caps",
    "services.sla.projections.cohorts": "services.sla.projections.engine.cohorts",
    "services.sla.projections.credit_amounts": "services.sla.projections.measures.credit_amounts",
    "services.sla.projections.credit_keys": "services.sla.projections.measures.credit_keys",
    "services.sla.projections.credits": "services.sla.projections.engine.credits",
    "services.sla.projections.deadlines": "services.sla.projections.promises.deadlines",
    "services.sla.projections.failed_requests": "services.sla.projections.measures.failed_requests",
    "services.sla.projections.fees": "services.sla.projections.measures.fees",
    "services.sla.projections.findings": "services.sla.projections.engine.findings",
    "services.sla.projections.held_corrections": "services.sla.projections.engine.held_corrections",
    "services.sla.projections.history": "services.sla.projections.engine.history",
    "services.sla.projections.late_credits": "services.sla.projections.promises.late_credits",
    "services.sla.projections.maintenance": "services.sla.projections.measures.maintenance",
    "services.sla.projections.outages": "services.sla.projections.promises.outages",
    "services.sla.projections.periods": "services.sla.projections.measures.periods",
    "services.sla.projections.probe_records": "services.sla.projections.states.probe_records",
    "services.sla.projections.quiet_targets": "services.sla.projections.engine.quiet_targets",
    "services.sla.projections.quorum": "services.sla.projections.states.quorum",
    "services.sla.projections.quota": "services.sla.projections.promises.quota",
    "services.sla.projections.resolution": "services.sla.projections.promises.resolution",
    "services.sla.projections.shared_steps": "services.sla.projections.states.shared_steps",
    "services.sla.projections.short_outages": "services.sla.projections.engine.short_outages",
    "services.sla.projections.sla_projection": "services.sla.projections.engine.sla_projection",
    "services.sla.projections.sorted_dict": "services.sla.projections.measures.sorted_dict",
    "services.sla.projections.spans": "services.sla.projections.measures.spans",
    "services.sla.projections.standing_windows": "services.sla.projections.measures.standing_windows",
    "services.sla.projections.state_codec": "services.sla.projections.states.state_codec",
    "services.sla.projections.state_confirmation": "services.sla.projections.states.state_confirmation",
    "services.sla.projections.subscriptions": "services.sla.projections.measures.subscriptions",
    "services.sla.projections.support_hours": "services.sla.projections.measures.support_hours",
    "services.sla.projections.target_state": "services.sla.projections.states.target_state",
    "services.sla.projections.termination": "services.sla.projections.promises.termination",
    "services.sla.projections.terms": "shared.terms.versions",
    "services.sla.projections.ticket_store": "services.sla.projections.engine.ticket_store",
    "services.sla.projections.tickets": "services.sla.projections.engine.tickets",
    "services.sla.projections.timeline": "services.sla.projections.measures.timeline",
    "services.sla.projections.timeline_store": "services.sla.projections.engine.timeline_store",
    "services.sla.projections.timers": "services.sla.projections.engine.timers",
    "services.sla.projections.uptime": "services.sla.projections.promises.uptime",
    "services.sla.projections.uptime_projection": "services.sla.projections.states.uptime_projection",
    "services.sla.record_merge": "services.sla.runtime.record_merge",
    "services.sla.sla_snapshots": "services.sla.runtime.sla_snapshots",
    "services.sla.sla_worker": "services.sla.runtime.sla_worker",
    "services.sla.state_store": "services.sla.runtime.state_store",
    "services.sla.tracing": "services.sla.runtime.tracing",
    "services.sla.uptime_publisher": "services.sla.runtime.uptime_publisher",
    "services.sla.uptime_worker": "services.sla.runtime.uptime_worker",
    "services.status.alerts.checkpoints": "services.status.alert_state.checkpoints",
    "services.status.alerts.pacing": "services.status.alert_state.pacing",
    "services.status.alerts.ticket_events": "services.status.alert_state.ticket_events",
    "services.status.cancellation": "services.status.runtime.cancellation",
    "services.status.consumer": "services.status.history.consumer",
    "services.status.event_publisher": "services.status.publishing.event_publisher",
    "services.status.idempotency": "services.status.publishing.idempotency",
    "services.status.maintenance_api": "services.status.maintenance.api",
    "services.status.maintenance_texts": "services.status.maintenance.texts",
    "services.status.origin": "services.status.site.origin",
    "services.status.page_cache": "services.status.public.page_cache",
    "services.status.page_config": "services.status.site.config",
    "services.status.page_writer": "services.status.writing.writer",
    "services.status.plans_in_use": "services.status.terms.plans_in_use",
    "services.status.preview": "services.status.writing.api",
    "services.status.public_process": "services.status.runtime.public_process",
    "services.status.public_server": "services.status.public.server",
    "services.status.public_terms": "services.status.terms.public_terms",
    "services.status.publishing.turns": "services.status.history.turns",
    "services.status.publishing_turns": "services.status.history.turns",
    "services.status.short_collections": "services.status.runtime.short_collections",
    "services.status.side_tasks": "services.status.runtime.side_tasks",
    "services.status.site.preview": "services.status.writing.api",
    "services.status.site.text_watcher": "services.status.writing.text_watcher",
    "services.status.site.writer": "services.status.writing.writer",
    "services.status.snapshot": "services.status.history.snapshot",
    "services.status.static_server": "services.status.public.static_server",
    "services.status.subscribers.webhook_api": "services.status.subscribers.api",
    "services.status.terms_api": "services.status.terms.api",
    "services.status.text_watcher": "services.status.writing.text_watcher",
    "services.status.topic_follower": "services.status.history.topic_follower",
    "services.support.accepted_terms": "services.support.subscriptions.accepted_terms",
    "services.support.api_fields": "garant.client.support.fields",
    "services.support.backlog": "services.support.inbox.backlog",
    "services.support.backlog.api": "services.support.inbox.backlog.api",
    "services.support.backlog.choose_emails": "services.support.inbox.backlog.choose_emails",
    "services.support.backups": "services.support.installation.backups",
    "services.support.backups.api": "services.support.installation.backups.api",
    "services.support.backups.review": "services.support.installation.backups.review",
    "services.support.contacts.erase_contact": "services.support.tickets.people.erase_contact",
    "services.support.early_cancellations": "services.support.subscriptions.early_cancellations",
    "services.support.email.address_headers": "services.support.email.reading.address_headers",
    "services.support.email.api": "services.support.email.sending.api",
    "services.support.email.attachments": "services.support.email.reading.attachments",
    "services.support.email.automatic_email": "services.support.email.reading.automatic_email",
    "services.support.email.body_text": "services.support.email.reading.body_text",
    "services.support.email.bounces": "services.support.email.sending.bounces",
    "services.support.email.brand_email": "services.support.email.writing.brand_email",
    "services.support.email.compose_email": "services.support.email.writing.compose_email",
    "services.support.email.compress_email": "services.support.email.sending.compress_email",
    "services.support.email.delivery": "services.support.email.sending.delivery",
    "services.support.email.diagnose_mail": "services.support.inbox.diagnose_mail",
    "services.support.email.encoded_words": "shared.user_input.encoded_words",
    "services.support.email.html_to_text": "services.support.email.reading.html_to_text",
    "services.support.email.imap_folder": "services.support.email.imap.imap_folder",
    "services.support.email.mail_login": "services.support.mail_servers.mail_login",
    "services.support.email.mail_providers": "services.support.mail_servers.mail_providers",
    "services.support.email.mailbox": "services.support.email.imap.mailbox",
    "services.support.email.mime_parts": "services.support.email.reading.mime_parts",
    "services.support.email.oauth_grant": "services.support.mail_servers.oauth_grant",
    "services.support.email.outbox": "services.support.email.sending.outbox",
    "services.support.email.packed_emails": "services.support.email.sending.packed_emails",
    "services.support.email.parse_email": "services.support.email.reading.parse_email",
    "services.support.email.pasted_files": "services.support.email.reading.pasted_files",
    "services.support.email.placeholder_sender": "services.support.email.sending.placeholder_sender",
    "services.support.email.reactions": "services.support.email.reading.reactions",
    "services.support.email.refresh_tokens": "services.support.mail_servers.refresh_tokens",
    "services.support.email.render_email": "services.support.email.writing.render_email",
    "services.support.email.sending_limits": "services.support.email.sending.sending_limits",
    "services.support.email.smtp_client": "services.support.email.sending.smtp_client",
    "services.support.email.smtp_session": "services.support.email.sending.smtp_session",
    "services.support.email.text_formats": "services.support.email.reading.text_formats",
    "services.support.email.write_email": "services.support.email.writing.write_email",
    "services.support.help_desks.zammad.webhook": "services.support.help_desks.zammad.api",
    "services.support.inbox.forwards": "services.support.email.reading.forwards",
    "services.support.inbox.google_group": "services.support.email.reading.google_group",
    "services.support.inbox.message_store": "services.support.inbox.store",
    "services.support.inbox.own_addresses": "services.support.email.reading.own_addresses",
    "services.support.inbox.provider_headers": "services.support.email.reading.provider_headers",
    "services.support.inbox.sender_authentication": "services.support.email.reading.sender_authentication",
    "services.support.inbox.severity": "services.support.email.reading.severity",
    "services.support.inbox.threads": "services.support.email.reading.threads",
    "services.support.notifications.certificate_alerts": "services.support.deprecated",
    "services.support.plans": "services.support.subscriptions.plans",
    "services.support.profile": "services.support.installation.profile",
    "services.support.profile.api": "services.support.installation.profile.api",
    "services.support.profile.logo": "services.support.installation.profile.logo",
    "services.support.profile.store": "services.support.installation.profile.store",
    "services.support.rejections": "services.support.installation.rejections",
    "services.support.rejections.api": "services.support.installation.rejections.api",
    "services.support.rejections.consumer": "services.support.installation.rejections.consumer",
    "services.support.rejections.rejection": "services.support.installation.rejections.rejection",
    "services.support.rejections.rejection_store": "services.support.installation.rejections.store",
    "services.support.restore_database": "services.support.tickets.restore_database",
    "services.support.setup": "services.support.installation.setup",
    "services.support.setup.api": "services.support.installation.setup.api",
    "services.support.sign_in": "services.support.installation.sign_in",
    "services.support.sign_in.api": "services.support.installation.sign_in.api",
    "services.support.sign_in.links": "services.support.installation.sign_in.links",
    "services.support.sign_in.secret_values": "services.support.email.sending.link_secrets",
    "services.support.sign_in.sessions": "services.support.installation.sign_in.sessions",
    "services.support.sign_in.staff_access": "services.support.installation.staff.staff_access",
    "services.support.sign_in.staff_api": "services.support.installation.staff.api",
    "services.support.tickets.handover": "services.support.notifications.handover",
    "services.support.tickets.participant_choices": "services.support.tickets.people.participant_choices",
    "services.support.tickets.participants": "services.support.tickets.people.participants",
    "services.support.tickets.portal_api": "services.support.tickets.api.portal",
    "services.support.tickets.recipient": "services.support.tickets.people.recipient",
    "services.support.tickets.remaining_quota": "services.support.subscriptions.remaining_quota",
    "services.support.tickets.reply_templates": "services.support.tickets.api.reply_templates",
    "services.support.tickets.thread_emails": "services.support.tickets.people.thread_emails",
    "services.support.translations": "services.support.email.writing.translations",
    "services.support.zammad": "services.support.help_desks.zammad",
    "services.support.zammad.apply_delivery": "services.support.help_desks.zammad.apply_delivery",
    "services.support.zammad.classification": "services.support.help_desks.zammad.classification",
    "services.support.zammad.delivery_record": "services.support.help_desks.zammad.delivery_record",
    "services.support.zammad.diagnosis": "services.support.help_desks.zammad.diagnosis",
    "services.support.zammad.payload": "services.support.help_desks.zammad.payload",
    "services.support.zammad.webhook": "services.support.help_desks.zammad.api",
    "shared.api_client": "garant.client",
    "shared.api_document": "shared.web.api_document",
    "shared.api_wrapper": "shared.web.api_wrapper",
    "shared.author": "garant.client.author",
    "shared.check_options": "shared.targets.check_options",
    "shared.checkout": "shared.runtime.checkout",
    "shared.choices": "garant.choices",
    "shared.cloudevents": "shared.kafka.cloudevents",
    "shared.codec": "garant.events.codec",
    "shared.consumer_offsets": "shared.database.consumer_offsets",
    "shared.consumer_stop": "shared.kafka.consumer_stop",
    "shared.contracts": "garant.client",
    "shared.contracts.activity": "garant.client.activity",
    "shared.contracts.answer": "garant.client.answer",
    "shared.contracts.batch": "garant.client.batch",
    "shared.contracts.billing": "garant.client.billing",
    "shared.contracts.billing.credits": "garant.client.billing.credits",
    "shared.contracts.billing.customer_emails": "garant.client.billing.customer_emails",
    "shared.contracts.billing.customers": "garant.client.billing.customers",
    "shared.contracts.billing.imports": "garant.client.billing.imports",
    "shared.contracts.billing.invoices": "garant.client.billing.invoices",
    "shared.contracts.billing.overview": "garant.client.billing.overview",
    "shared.contracts.billing.portal": "garant.client.billing.portal",
    "shared.contracts.billing.requests": "shared.requests.billing",
    "shared.contracts.billing.requests.credits": "shared.requests.billing.credits",
    "shared.contracts.billing.requests.customer_emails": "shared.requests.billing.customer_emails",
    "shared.contracts.billing.requests.customers": "shared.requests.billing.customers",
    "shared.contracts.billing.requests.fields": "shared.requests.billing.fields",
    "shared.contracts.billing.requests.imports": "shared.requests.billing.imports",
    "shared.contracts.billing.requests.invoices": "shared.requests.billing.invoices",
    "shared.contracts.billing.requests.stripe_sync": "shared.requests.billing.stripe_sync",
    "shared.contracts.billing.requests.subscriptions": "shared.requests.billing.subscriptions",
    "shared.contracts.billing.seller": "garant.client.billing.seller",
    "shared.contracts.billing.statements": "garant.client.billing.statements",
    "shared.contracts.billing.stripe_sync": "garant.client.billing.stripe_sync",
    "shared.contracts.billing.subscriptions": "garant.client.billing.subscriptions",
    "shared.contracts.billing.transfers": "garant.client.billing.transfers",
    "shared.contracts.client": "garant.client",
    "shared.contracts.endpoint": "garant.client.endpoint",
    "shared.contracts.fields": "garant.client.fields",
    "shared.contracts.reading": "garant.client.reading",
    "shared.contracts.request_body": "shared.requests.request_body",
    "shared.contracts.sla": "garant.client.sla",
    "shared.contracts.status": "garant.client.status",
    "shared.contracts.status.account_month": "garant.client.status.account_month",
    "shared.contracts.status.alerts": "garant.client.status.alerts",
    "shared.contracts.status.budgets": "garant.client.status.budgets",
    "shared.contracts.status.checks": "garant.client.status.checks",
    "shared.contracts.status.evidence": "garant.client.status.evidence",
    "shared.contracts.status.figures": "garant.client.status.figures",
    "shared.contracts.status.incidents": "garant.client.status.incidents",
    "shared.contracts.status.late_facts": "garant.client.status.late_facts",
    "shared.contracts.status.maintenance": "garant.client.status.maintenance",
    "shared.contracts.status.monthly_list": "garant.client.status.monthly_list",
    "shared.contracts.status.page": "garant.client.status.page",
    "shared.contracts.status.report": "garant.client.status.report",
    "shared.contracts.status.requests": "shared.requests.status",
    "shared.contracts.status.requests.budgets": "shared.requests.status.budgets",
    "shared.contracts.status.requests.fields": "shared.requests.status.fields",
    "shared.contracts.status.requests.page": "shared.requests.status.page",
    "shared.contracts.status.requests.targets": "shared.requests.status.targets",
    "shared.contracts.status.requests.terms": "shared.requests.status.terms",
    "shared.contracts.status.requests.webhooks": "shared.requests.status.webhooks",
    "shared.contracts.status.targets": "garant.client.status.targets",
    "shared.contracts.status.terms": "garant.client.status.terms",
    "shared.contracts.status.webhooks": "garant.client.status.webhooks",
    "shared.contracts.support": "garant.client.support",
    "shared.contracts.support.backups": "garant.client.support.backups",
    "shared.contracts.support.client": "shared.web.support_client",
    "shared.contracts.support.contacts": "garant.client.support.contacts",
    "shared.contracts.support.fields": "garant.client.support.fields",
    "shared.contracts.support.handover": "shared.database.handover",
    "shared.contracts.support.help_desks": "garant.client.support.help_desks",
    "shared.contracts.support.inbox": "garant.client.support.inbox",
    "shared.contracts.support.notifications": "garant.client.support.notifications",
    "shared.contracts.support.outbox": "garant.client.support.outbox",
    "shared.contracts.support.portal": "garant.client.support.portal",
    "shared.contracts.support.profile": "garant.client.support.profile",
    "shared.contracts.support.rejections": "garant.client.support.rejections",
    "shared.contracts.support.requests": "shared.requests.support",
    "shared.contracts.support.requests.contacts": "shared.requests.support.contacts",
    "shared.contracts.support.requests.customer_emails": "shared.requests.support.customer_emails",
    "shared.contracts.support.requests.help_desks": "shared.requests.support.help_desks",
    "shared.contracts.support.requests.inbox": "shared.requests.support.inbox",
    "shared.contracts.support.requests.invoice_email": "shared.requests.support.invoice_email",
    "shared.contracts.support.requests.portal": "shared.requests.support.portal",
    "shared.contracts.support.requests.profile": "shared.requests.support.profile",
    "shared.contracts.support.requests.rejections": "shared.requests.support.rejections",
    "shared.contracts.support.requests.staff": "shared.requests.support.staff",
    "shared.contracts.support.requests.status_notifications": "shared.requests.support.status_notifications",
    "shared.contracts.support.requests.tickets": "shared.requests.support.tickets",
    "shared.contracts.support.setup": "garant.client.support.setup",
    "shared.contracts.support.staff": "garant.client.support.staff",
    "shared.contracts.support.staff_alerts": "garant.client.support.staff_alerts",
    "shared.contracts.support.ticket_groups": "garant.client.support.ticket_groups",
    "shared.contracts.support.tickets": "garant.client.support.tickets",
    "shared.contracts.support.worklist": "garant.client.support.worklist",
    "shared.contracts.support.zammad": "garant.client.support.zammad",
    "shared.credit_periods": "shared.terms.credit_periods",
    "shared.decoding": "garant.decoding",
    "shared.demonstration": "shared.runtime.demonstration",
    "shared.diagnosis": "shared.runtime.diagnosis",
    "shared.earlier_events": "shared.kafka.earlier_events",
    "shared.email_address": "garant.email_address",
    "shared.errors": "garant.errors",
    "shared.event_outbox": "shared.database.event_outbox",
    "shared.events": "garant.events",
    "shared.events.billing": "garant.events.billing",
    "shared.events.codec": "garant.events.codec",
    "shared.events.fields": "garant.events.fields",
    "shared.events.journal": "garant.events.journal",
    "shared.events.operations": "garant.events.operations",
    "shared.events.probe": "garant.events.probe",
    "shared.events.sla": "garant.events.sla",
    "shared.events.subscriptions": "garant.events.subscriptions",
    "shared.events.target_lists": "garant.events.target_lists",
    "shared.events.terms": "garant.events.terms",
    "shared.events.terms_forms": "garant.events.terms_forms",
    "shared.events.terms_v1": "garant.events.terms_v1",
    "shared.events.tickets": "garant.events.tickets",
    "shared.failpoints": "shared.runtime.failpoints",
    "shared.format_duration": "shared.locales.durations",
    "shared.gzip_batches": "services.sla.runtime.fetching.gzip_batches",
    "shared.header_names": "shared.kafka.header_names",
    "shared.health": "shared.service.health",
    "shared.http": "shared.web.api",
    "shared.http_client": "shared.web",
    "shared.http_client.retry_after": "shared.web.retry_after",
    "shared.http_limits": "shared.web.limits",
    "shared.ip_addresses": "shared.security.ip_addresses",
    "shared.kafka_login_errors": "shared.kafka.login_errors",
    "shared.kafka_oauth": "shared.kafka.oauth",
    "shared.kafka_permissions": "shared.kafka.permissions",
    "shared.kafka_security": "shared.kafka.security",
    "shared.leader_election": "shared.database.leader_election",
    "shared.locale": "shared.locales.locale",
    "shared.logs": "shared.runtime.logs",
    "shared.metrics": "shared.runtime.metrics",
    "shared.money": "garant.money",
    "shared.oauth": "shared.web.oauth",
    "shared.open_transactions": "shared.kafka.open_transactions",
    "shared.optional_imports": "shared.runtime.optional_imports",
    "shared.ordered_producer": "shared.kafka.ordered_producer",
    "shared.outbox_check": "shared.database.outbox_check",
    "shared.outbox_restore": "shared.database.outbox_restore",
    "shared.paging": "shared.web.paging",
    "shared.plan_names": "shared.terms.plan_names",
    "shared.private_files": "shared.security.private_files",
    "shared.probe_checks": "shared.targets.checks",
    "shared.prometheus_query": "services.probe.prometheus.client",
    "shared.promise_rules": "shared.terms.rules",
    "shared.range_reader": "services.sla.runtime.fetching.range_reader",
    "shared.read_topic": "shared.kafka.blocking_reader",
    "shared.record_runs": "services.sla.runtime.fetching.record_runs",
    "shared.runtime.health": "shared.service.health",
    "shared.runtime.service_runner": "shared.service.service_runner",
    "shared.service_runner": "shared.service.service_runner",
    "shared.stop_signal": "shared.runtime.stop_signal",
    "shared.stored_terms": "shared.terms.store",
    "shared.support_client": "shared.web.support_client",
    "shared.target_address": "shared.targets.address",
    "shared.target_lists": "garant.events.target_lists",
    "shared.target_names": "shared.targets.names",
    "shared.terms.model": "garant.terms",
    "shared.terms_drafts": "shared.terms.drafts",
    "shared.terms_drafts.contradictions": "shared.terms.drafts.contradictions",
    "shared.terms_drafts.draft_json": "shared.terms.drafts.draft_json",
    "shared.terms_drafts.example_credits": "shared.terms.drafts.example_credits",
    "shared.terms_drafts.findings": "shared.terms.drafts.findings",
    "shared.terms_drafts.holiday_lines": "shared.user_input.holiday_lines",
    "shared.terms_drafts.not_covered": "shared.terms.drafts.not_covered",
    "shared.terms_drafts.preview": "shared.terms.drafts.preview",
    "shared.terms_drafts.public_holidays": "shared.terms.drafts.public_holidays",
    "shared.terms_drafts.quota_currency": "shared.terms.drafts.quota_currency",
    "shared.terms_drafts.shapes": "shared.terms.drafts.shapes",
    "shared.terms_drafts.template": "shared.terms.drafts.template",
    "shared.terms_drafts.terms_file": "shared.terms.drafts.terms_file",
    "shared.terms_drafts.traps": "shared.terms.drafts.traps",
    "shared.terms_drafts.zones": "shared.terms.drafts.zones",
    "shared.terms_follower": "shared.terms.follower",
    "shared.terms_versions": "shared.terms.versions",
    "shared.terms_wording": "shared.terms.wording",
    "shared.terms_wording.changes": "shared.terms.wording.changes",
    "shared.terms_wording.credits": "shared.terms.wording.credits",
    "shared.terms_wording.describe": "shared.terms.wording.describe",
    "shared.terms_wording.locale": "shared.terms.wording.locale",
    "shared.terms_wording.sections": "shared.terms.wording.sections",
    "shared.terms_wording.support": "shared.terms.wording.support",
    "shared.terms_wording.uptime": "shared.terms.wording.uptime",
    "shared.terms_zone": "shared.terms.zone",
    "shared.text_search": "shared.database.text_search",
    "shared.time": "garant.time",
    "shared.tokens": "shared.security.tokens",
    "shared.topic_admin": "shared.kafka.topic_admin",
    "shared.topic_policy": "shared.kafka.topic_policy",
    "shared.topic_reader": "shared.kafka.topic_reader",
    "shared.unconverted": "shared.runtime.unconverted",
    "shared.user_input.csv_rows": "shared.user_input.sheets.csv_rows",
    "shared.user_input.email_address": "garant.email_address",
    "shared.user_input.headers": "shared.user_input.sheets.headers",
    "shared.user_input.spreadsheet_output": "shared.user_input.sheets.spreadsheet_output",
    "shared.user_input.tables": "shared.user_input.sheets.tables",
    "shared.user_input.work_budget": "shared.user_input.sheets.work_budget",
    "shared.user_input.xlsx_archive": "shared.user_input.sheets.xlsx_archive",
    "shared.user_input.xlsx_numbers": "shared.user_input.sheets.xlsx_numbers",
    "shared.user_input.xlsx_rows": "shared.user_input.sheets.xlsx_rows",
    "shared.web.author": "garant.client.author",
    "shared.web.handover": "shared.database.handover",
    "shared.webhook_signature": "shared.web.webhook_signature",
}
"""Modules that have moved."""

NAMES: dict[str, dict[str, str]] = {
    "cli.archive.align_database": {"shared.database.outbox_restore": "NotAligned"},
    "cli.archive.write_archive": {"cli.archive.partition_writer": "MAX_FILE_BYTES MAX_REWRITTEN_BYTES"},
    "cli.audit.checks.findings": {"shared.locales.plurals": "counted"},
    "cli.commands.budget": {"cli.deprecated": "Row"},
    "cli.commands.invoice": {"cli.deprecated": "print_invoice"},
    "cli.local.broker_logins": {"cli.local.up": "admit_portal"},
    "cli.terminal.output": {"cli.commands.email": "print_text_record"},
    "cli.commands.report": {"cli.deprecated": "Row"},
    "cli.commands.terms": {"cli.terminal.options": "Value"},
    "cli.commands.terms_preview": {"cli.deprecated": "format_warnings name_warning"},
    "cli.local.demo.status_posts": {"cli.deprecated": "post_as_olga"},
    "cli.outages.options": {"cli.terminal.options": "Value"},
    "garant.client.author": {"shared.database.author_column": "author_column"},
    "garant.client.status.checks": {
        "shared.requests.status.checks": "HostText ProbeCheck ProbeHeader ProbeOptions PromQlText"
    },
    "garant.client.support.fields": {
        "garant.client.fields": "ID Id Time",
        "shared.requests.request_body": "RequestBody",
    },
    "services.billing.api": {"services.billing.subscriptions.api": "Rows"},
    "services.billing.api_requests": {
        "garant.client.fields": "Id",
        "shared.requests.billing.credits": "ReleaseCredit ReleaseCredits ResolveQuarantined SettleCredit",
        "shared.requests.billing.fields": "Day Money PlanName Reason SignedMoney Targets",
        "shared.requests.billing.invoices": "DraftQuery InvoiceQuery IssueInvoices VoidInvoice WaiveRise",
        "shared.requests.billing.subscriptions": (
            "CancelSubscription ChangeSubscription LastEvent SetInvoiceFrom StartSubscription "
            "SubscriptionEventQuery SubscriptionQuery"
        ),
        "shared.requests.request_body": "RequestBody",
    },
    "services.billing.api_responses": {
        "garant.client.billing.credits": (
            "CreditResponse HeldCreditResponse LedgerEntryResponse QuarantinedCreditResponse"
        ),
        "garant.client.billing.invoices": (
            "DraftResponse InvoiceLineResponse InvoiceResponse IssuedResponse PendingInvoiceResponse "
            "UnsettledCreditResponse UnsettledResponse VatResponse VoidedResponse WaivedResponse"
        ),
        "garant.client.billing.subscriptions": (
            "ComingChange DependentResponse MonthResponse PlanResponse PromiseResponse QuarterResponse "
            "QuotaWarningResponse SubscriptionEventResponse SubscriptionResponse TargetDependentsResponse"
        ),
        "garant.client.fields": "Money=MoneyText Time=TimeText",
        "services.billing.credits.describe": "credit_fields",
    },
    "services.billing.credits.api": {
        "garant.client.billing.credits": (
            "BookedCreditResponse CreditRecordResponse LinkResponse ReleaseResponse ReleasedResponse"
        ),
        "garant.client.billing.transfers": "RetriedResponse TransferResponse",
        "services.billing.credits.api.credits": "CreditPath credit_routes",
        "services.billing.credits.api.ledger": "ledger_routes",
        "services.billing.credits.api.review": "QuarantineId review_routes",
        "shared.requests.billing.credits": "CreditQuery RetryTransfers TransferQuery",
    },
    "services.billing.credits.claims.api": {"garant.client.billing.credits": "ClaimResponse"},
    "services.billing.credits.holds.api": {"garant.client.billing.credits": "DeclinedResponse"},
    "services.billing.credits.holds.store": {"services.billing.credits.holds.decisions": "decline_credits"},
    "services.billing.customers": {
        "services.billing.deprecated": "find_accounts_with_address",
        "services.billing.customers.store": (
            "Parties delete_customer find_parties has_name list_names "
            "put_customer put_customers read_customer"
        ),
    },
    "services.billing.customers.api": {
        "garant.client.billing.customers": "CustomerNameResponse StoredCustomer",
        "garant.client.billing.invoices": "CreditNoteResponse",
        "shared.requests.billing.customers": "PutCustomer",
        "shared.requests.billing.invoices": "CreditNoteQuery",
    },
    "services.billing.customers.email_switches": {
        "services.billing.credits.email_queue": "GATHER_MS queue_credits"
    },
    "services.billing.customers.parties": {
        "garant.client.billing.customers": "Customer Email Party check_vat_number",
        "garant.client.billing.seller": "RateFrom Seller",
        "shared.user_input.countries": "check_real_country",
    },
    "services.billing.customers.seller.api": {
        "garant.client.billing.seller": "CurrenciesResponse SellerPreviewResponse SellerResponse"
    },
    "services.billing.customers.store": {"services.billing.deprecated": "find_accounts_with_address"},
    "services.billing.customers.vat": {"services.billing.deprecated": "SWISS_VAT"},
    "services.billing.imports.messages": {
        "garant.client.billing.imports": (
            "CheckedResponse CurrencyTotal ImportedResponse PreviewResponse RowResponse TermCountResponse "
            "WaitingResponse WaitingSummaryResponse"
        ),
        "shared.requests.billing.imports": "DecideWaiting ImportRow ImportRows ImportedContact WaitingQuery",
    },
    "services.billing.imports.quota_check": {"services.billing.imports.api": "quota_check_routes"},
    "services.billing.invoice_email_api": {
        "garant.client.billing.invoices": "ResentResponse UndeliveredResponse",
        "services.billing.invoices.api": "invoice_email_routes",
    },
    "services.billing.invoices": {
        "services.billing.invoices.store": (
            "Invoice REPLACED_BY list_invoices list_invoices_after_end lock_invoices next_invoice_number "
            "read_document read_invoice"
        )
    },
    "services.billing.invoices.documents.qr_bill": {"garant.client.billing.seller": "EUR_QR_IBAN_ENDS"},
    "services.billing.invoices.issue": {
        "services.billing.invoices.preview": "deductible_credits preview_invoice"
    },
    "services.billing.invoices.schedule": {"services.billing.deprecated": "list_pending_ids"},
    "services.billing.invoices.settlements": {
        "services.billing.invoices.unsettled": "Unsettled find_fully_invoiced list_unsettled read_unsettled"
    },
    "services.billing.limit_preview_api": {
        "garant.client.billing.credits": "LimitPreviewResponse",
        "services.billing.credits.api.limit_preview": "limit_preview_routes",
        "shared.requests.billing.credits": "NewConditions ProposedRevisions Revision",
    },
    "services.billing.overview": {
        "garant.client.billing.overview": "BlockedInvoices Dependents ImportedInvoices Overview",
        "services.billing.deprecated": "KEPT_MS MANY_SUBSCRIPTIONS",
    },
    "services.billing.portal_api": {
        "garant.client.billing.portal": (
            "OwnAccount OwnCredit OwnCreditRecord OwnEntry OwnInvoice OwnSubscription"
        )
    },
    "services.billing.restore.api": {"shared.requests.billing.invoices": "Number"},
    "services.billing.restore.invoices": {"services.billing.invoices.issue": "reopen_restored_credits"},
    "services.billing.restore_tables": {"services.billing.tables": "unbooked_events unconfirmed_restores"},
    "services.billing.statements.api": {"garant.client.billing.statements": "ListedStatement"},
    "services.billing.statements.credits": {
        "garant.client.billing.statements": "CreditPart CreditRevision StatementCredit"
    },
    "services.billing.statements.emails.api": {
        "garant.client.billing.customer_emails": "CustomerEmailsResponse SwitchResponse"
    },
    "services.billing.statements.emails.tables": {
        "services.billing.tables": "credit_queue email_switches statement_queue"
    },
    "services.billing.subscriptions": {
        "services.billing.subscriptions.store": (
            "check_account check_subscription find_held_subscriptions find_subscription list_events "
            "list_on_plan list_subscription_ids read_events read_invoice_from read_subscription "
            "read_subscription_pages read_subscriptions record_event select_with_event set_invoice_from"
        )
    },
    "services.billing.subscriptions.closed_months": {
        "services.billing.credits.holds.store": "store_closed_months"
    },
    "services.billing.subscriptions.describe": {"services.billing.deprecated": "describe_dependents"},
    "services.billing.subscriptions.plans": {"services.billing.deprecated": "is_judged_by_quarter"},
    "services.billing.subscriptions.target_dependents": {"services.billing.deprecated": "find_dependents"},
    "services.billing.taken_ids": {
        "garant.client.billing.subscriptions": "TakenIdsResponse",
        "services.billing.subscriptions.api": "taken_id_routes",
    },
    "services.billing.transfers.connectors": {
        "services.billing.transfers.connectors.connector": "Connector",
        "services.billing.transfers.connectors.registry": "ANSWERING InvoicedBy open_connector",
    },
    "services.billing.transfers.connectors.csv_file": {
        "services.billing.transfers.connectors.csv_file.connector": "CsvConnector CsvSettings"
    },
    "services.billing.transfers.connectors.stripe": {
        "services.billing.transfers.connectors.stripe.client": "T",
        "services.billing.transfers.connectors.stripe.connector": "StripeConnector",
        "services.billing.transfers.connectors.stripe.settings": "StripeSettings",
    },
    "services.billing.transfers.connectors.tryton": {
        "services.billing.transfers.connectors.tryton.connector": "INVOICE TrytonConnector TrytonSettings"
    },
    "services.billing.transfers.connectors.webhook": {
        "services.billing.transfers.connectors.webhook.connector": "WebhookConnector WebhookSettings"
    },
    "services.billing.transfers.jobs": {
        "services.billing.transfers.store": (
            "count_problems count_untraced list_deducted list_handed_over list_transfers read_problem "
            "read_references"
        )
    },
    "services.billing.vat_api": {
        "garant.client.billing.customers": "VatRateResponse",
        "services.billing.customers.api": "vat_routes",
    },
    "services.console.lookups.budgets": {"services.console.deprecated": "read_budgets"},
    "services.console.lookups.service_health": {
        "services.console.deprecated": "ServiceHealth read_health",
        "shared.conditions.collect": "SERVICES",
    },
    "services.console.portal.pages.lists": {"services.console.deprecated": "ask_billing read_page"},
    "services.console.screens.customers.customer": {"services.console.deprecated": "Row"},
    "services.console.screens.customers.target_picker": {"services.console.deprecated": "TargetChoice"},
    "services.console.screens.system": {
        "services.console.deprecated": "Limit Problem Service certificate_tasks",
        "services.console.screens.system.system": "Agents find_service show show_mailbox",
    },
    "services.console.screens.system.customer_emails_page": {"services.console.deprecated": "read_switches"},
    "services.console.screens.system.system": {
        "services.console.deprecated": "Limit Problem Service certificate_tasks describe_backup"
    },
    "services.console.screens.terms.section_fields": {
        "services.console.deprecated": "TIERS_LIMIT TIERS_MOST count_tiers list_used_options"
    },
    "services.console.screens.terms.terms_fields": {
        "garant.terms": "WEEKDAYS",
        "services.console.deprecated": "TIERS_MOST count_tiers",
        "services.console.screens.terms.section_fields": "read_week",
        "shared.user_input.terms_values": "format_hours",
    },
    "services.console.screens.terms.versions": {
        "services.console.screens.terms.section_fields": "SEVERITIES"
    },
    "services.console.screens.terms.wording": {
        "shared.terms.fields.kinds": "describe_allowance describe_hours"
    },
    "services.console.screens.tickets.organizations": {"services.console.deprecated": "help_desk_tasks"},
    "services.console.screens.tickets.screen": {"services.console.pages.forms": "name_choices"},
    "services.console.screens.today": {
        "services.console.screens.today.today": "resolve_rejection show skip_step",
        "services.console.staff.task": "Task",
    },
    "services.console.screens.today.restore": {"services.console.deprecated": "restore_tasks"},
    "services.console.screens.today.subscription_tasks": {"services.console.deprecated": "stripe_tasks"},
    "services.console.staff.task": {"services.console.deprecated": "get_if_offered"},
    "services.probe.checks.http": {"services.probe.prometheus.credentials": "tls_context"},
    "services.probe.configuration.agents_file": {
        "services.probe.checks.fields": "Host Port Seconds",
        "services.probe.checks.icmp": "Icmp",
        "services.probe.checks.registry": "CheckConfig",
        "services.probe.checks.tcp": "Tcp",
        "services.probe.checks.web.config": "Http Texts",
    },
    "services.probe.configuration.configured_targets": {
        "services.probe.configuration.target_reader": "TargetReader"
    },
    "services.probe.configuration.prometheus": {"services.probe.checks.fields": "Query"},
    "services.probe.results.publisher": {"services.probe.results.records": "encode_record"},
    "services.sla.audit.credit_preview": {"services.sla.figures.present_timelines": "REPORT_OVERDUE_MS"},
    "services.sla.audit.format_values": {"shared.locales.durations": "format_duration"},
    "services.sla.checkpoints.contents": {
        "services.sla.checkpoints.deprecated": "Checkpoint pack_checkpoint unpack_state"
    },
    "services.sla.late_facts.rebuild": {
        "services.sla.late_facts.deprecated": "is_deadline_missed",
        "services.sla.late_facts.tickets": "rebuild_ticket",
    },
    "services.sla.late_facts.rule": {"services.sla.late_facts.deprecated": "TicketChange"},
    "services.sla.projections.measures.credit_amounts": {"shared.terms.rules": "started_days"},
    "services.sla.projections.measures.credit_keys": {"services.sla.deprecated": "quarter_key"},
    "services.sla.projections.measures.periods": {
        "services.sla.deprecated": "ends_quarter months_of_quarter"
    },
    "services.sla.projections.measures.subscriptions": {
        "services.sla.deprecated": "twelfth_rate",
        "shared.terms.plans": "T",
    },
    "services.sla.projections.measures.support_hours": {"garant.terms": "weekly_minutes"},
    "services.sla.projections.promises.outages": {
        "services.sla.projections.measures.credit_keys": "outage_period"
    },
    "services.sla.runtime.journal_routing": {"services.sla.deprecated": "GLOBAL_TOPICS"},
    "services.sla.runtime.journal_writer": {
        "services.sla.runtime.journal_entries": "SOURCE",
        "services.sla.deprecated": "GLOBAL_TOPICS",
    },
    "services.sla.runtime.uptime_worker": {"services.sla.runtime.uptime_publisher": "SOURCE"},
    "services.status.alerts.alert_store": {"garant.client.status.alerts": "AlertCall EmailState SentAlert"},
    "services.status.api": {"services.status.incidents.api": "IncidentId"},
    "services.status.api_requests": {
        "shared.requests.status.fields": "Components InstantText TEXT_LENGTH TITLE_LENGTH Texts Title",
        "shared.requests.status.page": "MaintenancePlan NewIncident NewMaintenance NewUpdate",
        "shared.requests.status.webhooks": "NewWebhook",
    },
    "services.status.api_responses": {
        "garant.client.fields": "Time=TimeText",
        "garant.client.status.incidents": "IncidentResponse UpdateResponse",
        "garant.client.status.page": "ComponentResponse PageResponse",
        "garant.client.status.webhooks": (
            "AddedWebhookResponse TestCallResponse WebhookCallResponse WebhookResponse "
            "WebhookWithCallsResponse"
        ),
        "services.status.incidents.api": "incident_response",
    },
    "services.status.incidents": {
        "services.status.incidents.store": (
            "check_components find_incident incidents_since new_id open_incident read_authors update_incident"
        )
    },
    "services.status.maintenance.api": {
        "garant.client.status.maintenance": "ChangeResponse MaintenanceResponse"
    },
    "services.status.site": {
        "garant.client.status.incidents": "Impact Status",
        "garant.client.status.maintenance": "Phase",
        "garant.client.status.targets": "Condition",
        "services.status.site.model": (
            "Component ComponentOutage ConditionChange Correction DAYS Day Exclusion FailureCause Figure "
            "Group IMPACTS Incident MONTHS MaintenanceText MaintenanceWindow Month PostedUpdate Quarter Site "
            "SlaDocument SlaVersion Subject Texts Update in_every_language mark_incidents"
        ),
    },
    "services.status.subscribers.webhooks": {
        "services.status.subscribers.webhooks": "reschedule_alerts=reschedule_calls"
    },
    "services.status.targets.checks": {
        "shared.requests.status.checks": "HostText ProbeCheck ProbeHeader ProbeOptions PromQlText"
    },
    "services.status.targets.import_routes": {"shared.requests.status.targets": "ImportedCorrection"},
    "services.status.targets.messages": {
        "garant.client.status.targets": (
            "CorrectionResponse DayResponse GroupResponse ImportedHistoryResponse LocationResponse "
            "MonthResponse OutageResponse ProbingResponse ResultResponse TargetDetailsResponse "
            "TargetResponse TrialResponse"
        ),
        "services.status.targets.routes": "result_responses",
        "shared.requests.status.checks": "ProbeCheck",
        "shared.requests.status.targets": "NewCorrection NewTarget TargetPage TargetSettings Trial",
    },
    "services.status.terms.api": {
        "garant.client.status.terms": "PublishedTermsResponse TermsResponse TermsWarning"
    },
    "services.support.backlog.tables": {
        "services.support.inbox.store": "remove_waiting",
        "services.support.tables": "WAITING mailbox_backlog mailbox_connections",
    },
    "services.support.contacts.accounts": {"garant.client.support.contacts": "Account"},
    "services.support.contacts.contacts": {"garant.client.support.contacts": "Recipient"},
    "services.support.contacts.import_contacts": {
        "garant.client.support.contacts": "ContactOutcome ImportedContacts",
        "services.support.contacts.api": "contact_import_routes",
    },
    "services.support.email.imap.imap_folder": {"services.support.mail_servers.options": "Mailbox Tls"},
    "services.support.email.reading.attachments": {"garant.client.support.inbox": "Attachment"},
    "services.support.email.sending.delivery": {"services.support.mail_servers.options": "DeliveryOptions"},
    "services.support.email.sending.link_secrets": {
        "services.support.installation.sign_in.links": "digest_of"
    },
    "services.support.email.sending.outbox": {"garant.client.support.outbox": "EmailWithText ListedEmail"},
    "services.support.email.sending.sending_limits": {
        "services.support.mail_servers.options": "NO_LIMITS SendingLimits"
    },
    "services.support.email.sending.smtp_session": {"services.support.mail_servers.options": "SmtpRelay"},
    "services.support.email.writing.translations": {
        "shared.locales.durations": "format_duration=format_minutes_nowrap"
    },
    "services.support.help_desks.registry": {"services.support.tickets.ticket_events": "is_from_help_desk"},
    "services.support.help_desks.zammad.apply_delivery": {
        "garant.client.support.zammad": "DeliveryResult",
        "services.support.help_desks.zammad.deprecated": "KINDS",
    },
    "services.support.help_desks.zammad.delivery_record": {
        "services.support.help_desks.outcomes": "note_outcomes read_outcomes",
        "services.support.help_desks.zammad.deprecated": "Outcome",
    },
    "services.support.inbox.api": {"garant.client.support.inbox": "DiscardedEmails ErasedMessage"},
    "services.support.inbox.backlog.api": {"garant.client.support.inbox": "ImportedEmails SkippedEmails"},
    "services.support.inbox.message_queries": {
        "garant.client.support.inbox": "Message MessageWithFiles MessageWithText",
        "services.support.email.reading.received_emails": "get_message read_raw_message with_files",
        "services.support.inbox.store": "list_messages list_quarantine list_quarantined_accounts",
        "shared.requests.support.inbox": "MessageFilter",
    },
    "services.support.inbox.store": {"services.support.email.reading.received_emails": "lock_inbox"},
    "services.support.installation.profile.store": {
        "services.support.email.writing.brand_email": "read_brand",
        "services.support.tables": "profile",
    },
    "services.support.installation.rejections.store": {"garant.client.support.rejections": "Rejection"},
    "services.support.installation.setup.api": {
        "garant.client.support.setup": "SetupResponse",
        "services.support.tables": "skipped_steps",
    },
    "services.support.installation.sign_in.api": {"garant.client.support.portal": "Vendor"},
    "services.support.installation.sign_in.links": {
        "services.support.contacts.portal_access": "find_due_contact send_link"
    },
    "services.support.installation.sign_in.sessions": {
        "garant.client.support.portal": "NewSession SignedInContact",
        "services.support.contacts.portal_access": "check_session start_session",
    },
    "services.support.mail_servers.refresh_tokens": {"services.support.tables": "refresh_tokens"},
    "services.support.notifications.api": {"garant.client.support.notifications": "ErasedEmails"},
    "services.support.notifications.handover": {
        "services.support.tickets.ticket_commands": "awaits_assignee"
    },
    "services.support.notifications.pending_notifications": {
        "garant.client.support.notifications": "PendingNotification",
        "services.support.tables": "PENDING",
    },
    "services.support.notifications.statement_api": {
        "services.support.notifications.api": "statement_routes"
    },
    "services.support.profile.overrides": {"services.support.installation.profile.store": "apply_profile"},
    "services.support.sign_in.end_access": {"services.support.installation.sign_in.sessions": "end_access"},
    "services.support.staff": {
        "garant.client.support.staff": "StaffMember",
        "services.support.installation.staff.api": "StaffPath staff_routes",
        "shared.requests.support.staff": "StaffName",
    },
    "services.support.subscriptions.remaining_quota": {"garant.client.support.contacts": "RemainingQuota"},
    "services.support.tickets.acknowledgements": {"services.support.metrics": "AcknowledgementResult"},
    "services.support.tickets.api": {
        "garant.client.support.tickets": "Limits LoggedWork",
        "services.support.tickets.api.attachments": "attachment_routes",
        "services.support.tickets.api.tickets": "StatusChange TicketId ticket_routes",
        "services.support.tickets.api.worklist": "worklist_routes",
        "shared.requests.support.tickets": (
            "AddNote AssignTicket Attachments ChangeSeverity ChangeTicket ChooseParticipant ClassifyTicket "
            "CorrectWork LogWork LongText MergeTickets Minutes NewAttachment OpenTicket ReassignTicket "
            "ReportViewer Respond"
        ),
    },
    "services.support.tickets.api.models": {
        "garant.client.support.tickets": "Limits LoggedWork",
        "shared.requests.support.tickets": (
            "AddNote AssignTicket Attachments ChangeSeverity ChangeTicket ChooseParticipant ClassifyTicket "
            "CorrectWork LogWork LongText MergeTickets Minutes NewAttachment OpenTicket ReassignTicket "
            "ReportViewer Respond"
        ),
    },
    "services.support.tickets.api.portal": {
        "garant.client.support.portal": "HowToWrite OwnEmail OwnThread OwnTicket OwnTickets"
    },
    "services.support.tickets.api.reply_templates": {
        "garant.client.support.staff": "ReplyTemplate TemplateText"
    },
    "services.support.tickets.apply_events": {
        "services.support.subscriptions.store": (
            "QuotaEvent apply_quota_event apply_quota_events apply_subscription_event "
            "apply_subscription_events"
        )
    },
    "services.support.tickets.find_tickets": {"garant.client.support.tickets": "TicketCounts"},
    "services.support.tickets.notes": {"garant.client.support.tickets": "Note"},
    "services.support.tickets.people.erase_contact": {"garant.client.support.contacts": "ErasedContact"},
    "services.support.tickets.ticket_emails": {
        "services.support.deprecated": "find_others",
        "services.support.tickets.people.recipient": "find_recipient",
    },
    "services.support.tickets.ticket_queries": {
        "garant.client.support.tickets": "RecordedEvent Ticket TicketDetails WorkEntry"
    },
    "services.support.tickets.viewers": {"garant.client.support.tickets": "Viewer"},
    "services.support.tickets.worklist": {
        "garant.client.support.worklist": "OpenTickets UnclassifiedWork Worklist"
    },
    "services.support.zammad.accounted_time": {
        "services.support.help_desks.zammad.deprecated": "work_events"
    },
    "services.support.zammad.staff_changes": {
        "services.support.help_desks.staff_changes": "delivery_key read_staff_changes",
        "services.support.help_desks.zammad.deprecated": "ENTRY",
    },
    "shared.alerts.kinds": {"garant.choices": "AlertKind"},
    "shared.alerts.messages": {
        "garant.client.support.notifications": "AlertReceipt",
        "garant.client.support.staff_alerts": (
            "AlertSubject AlertedBudget AlertedOutage AlertedTarget AlertedTicket BudgetsUsed CreditSum "
            "Dependents FailedCheck MAX_LISTED OutagesNearCredit SETTLED_MINUTES StaffAlert TargetsChanged "
            "TrialAlert UrgentTickets"
        ),
    },
    "shared.calendar": {"shared.old_paths.deprecated": "quarter_name"},
    "shared.customer_emails": {
        "garant.client.support.notifications": "QueuedEmails",
        "shared.requests.support.customer_emails": (
            "AnnouncedCredit CreditEmail CreditOutcome MOST_CREDITS StatementEmail"
        ),
    },
    "shared.figures.account_month": {
        "garant.client.status.account_month": (
            "AccountMonth CorrectedTime FirstResponse Outage Quota ResponseOutcome SubscriptionMonth Uptime "
            "Work"
        )
    },
    "shared.figures.budget": {
        "garant.client.status.budgets": "Budget BudgetCause NextCredit OngoingOutage Stake TargetDowntime"
    },
    "shared.figures.fields": {
        "garant.client.fields": "Money Time",
        "garant.client.status.figures": "Figures",
    },
    "shared.figures.report": {
        "garant.client.status.report": (
            "CustomerReport MONTHS_MOST MonthReport Report ReportCredits ReportFigures ReportQuota "
            "ReportResponses ReportUptime"
        )
    },
    "shared.invoice_email": {
        "garant.client.support.notifications": "InvoiceEmailDelivery InvoiceEmailState",
        "shared.requests.support.invoice_email": "InvoiceEmail MAX_PDF_BYTES NUMBER",
    },
    "shared.kafka": {
        "shared.kafka.blocking_reader": (
            "BrokerUnreachable Record offsets_since open_reader partition_offsets read_partition read_ranges "
            "read_topic"
        ),
        "shared.kafka.dead_letters": "log send_to_dead_letters",
        "shared.kafka.publish": "MAX_EVENT_BYTES send_record service_broker",
        "shared.kafka.subscribe": "BatchHandler commit_offsets subscribe_batches",
        "shared.kafka.topic_reader": (
            "Batch FOLLOWER_WAIT_MS RecordsMissing RecordsUnreadable check_next_offsets open_consumer"
        ),
        "shared.kafka.wait": "reach_broker wait_for_broker",
    },
    "shared.kafka.cloudevents": {
        "garant.events.origin": "ORIGIN Origin origin_of parse_origin remember_origin"
    },
    "shared.kafka.security": {"shared.kafka.login_errors": "TokenDenied"},
    "shared.security.certificate_sources": {"shared.service.certificates": "list_common_sources"},
    "shared.security.private_files": {"garant.home": "DEFAULT_HOME home_folder"},
    "shared.security.tokens": {
        "garant.client.tokens": "Token TokenMissing check_token environment_token read_token"
    },
    "shared.service.service_runner": {"shared.kafka.connection": "KafkaConnection"},
    "shared.status_notifications": {
        "garant.choices": "Language",
        "garant.client.support.notifications": "NotificationState",
        "shared.requests.support.status_notifications": (
            "About ComponentChange ComponentsChanged ConfirmSubscription HistoryCorrected IncidentUpdate "
            "Link MAX_NAME_LENGTH MAX_NOTIFICATIONS MAX_TEXT_LENGTH MaintenanceUpdate Moment Name Paragraphs "
            "StatusNotification StatusNotifications"
        ),
    },
    "shared.terms": {
        "garant.terms": (
            "Allowance Allowances BUILT_IN BUILT_IN_OUTAGE BUILT_IN_QUOTA BUILT_IN_SUPPORT BUILT_IN_UPTIME "
            "BUILT_IN_VERSION Claim CreditTerms DEFAULT_BRIDGE_HOURS Exact FirstResponseTerms HolidayHours "
            "Hours Interval Intervals LocalTime Maintenance MaintenanceLimit Minutes OutageTerms PerDay Plan "
            "PlanName QuotaTerms StartedDay SupportTerms Terms Tier Tiers UptimeTerms WEEKDAYS Week ZoneKey "
            "check_range minute_of_day minutes_of_allowance weekly_minutes"
        )
    },
    "shared.terms.drafts.values": {
        "shared.user_input.terms_values": (
            "format_decimal format_hours read_allowance read_business_hours read_day read_days read_hours "
            "read_hours_of_fee read_minutes read_price read_time_of_day read_times read_whole_percent "
            "read_whole_percents"
        )
    },
    "shared.terms.credit_periods": {"shared.old_paths.deprecated": "is_quarter"},
    "shared.terms.rules": {"shared.old_paths.deprecated": "terms_of_quarter"},
    "shared.terms_drafts.field_forms": {
        "shared.old_paths.deprecated": "IF_EMPTY NULLS READERS SEVERITIES=SEVERITY_SYNONYMS",
        "shared.terms.fields.descriptions": "NOTHING",
        "shared.terms.fields.kinds": "LIMIT OPEN_TIME",
    },
    "shared.terms_drafts.values": {
        "shared.user_input.terms_values": (
            "format_decimal format_hours read_allowance read_business_hours read_day read_days read_hours "
            "read_hours_of_fee read_minutes read_price read_time_of_day read_times read_whole_percent "
            "read_whole_percents"
        )
    },
    "shared.user_input.words": {"garant.text": "clean_text"},
    "shared.yaml_files": {
        "shared.old_paths.deprecated": "YamlMapping parse_mapping",
        "shared.user_input.config": "Model explain_mistake parse_model",
        "shared.user_input.yaml_document": "find_line format_path",
        "shared.user_input.yaml_text": "ConfigurationInvalid read_file",
    },
}
"""The names that have moved out of a module, as {old module: {new module: "names"}}. "old=new" is a name that
was also renamed. If the old module has itself moved, it is listed under its new path."""

METHODS: dict[str, dict[str, str]] = {
    "garant.client.billing.invoices": {
        "PendingInvoiceResponse.of": "services.billing.invoices.api:describe_pending"
    },
    "garant.client.billing.seller": {"Seller.rates_for": "services.billing.deprecated:seller_rates_for"},
    "garant.client.billing.subscriptions": {
        "PromiseResponse.of": "services.billing.subscriptions.describe:describe_promise",
        "SubscriptionResponse.on_day": "services.billing.subscriptions.describe:describe_subscription",
        "TargetDependentsResponse.of": "services.billing.deprecated:describe_dependents",
    },
    "services.sla.projections.measures.availability": {
        "SubscriptionView.quarter_terms": "services.sla.deprecated:quarter_terms"
    },
    "shared.requests.status.budgets": {"BudgetPage.select": "services.status.deprecated:budget_page_select"},
    "services.console.screens.customers.target_picker": {
        "TargetPicker.list_choices": "services.console.deprecated:list_choices"
    },
}
"""Methods that have become functions, by the module that has their class now."""
