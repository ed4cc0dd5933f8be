"""The Prometheus metrics of an agent. No label contains a network address."""

from __future__ import annotations

from functools import partial

from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram, Info

from shared.runtime.metrics import register_process_metrics

START_BUCKETS = (0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0)


class Metrics:
    """The metrics of one agent, in a registry of their own."""

    def __init__(self) -> None:
        self.registry = CollectorRegistry()
        register_process_metrics(self.registry, "probe")
        counter = partial(Counter, registry=self.registry)
        gauge = partial(Gauge, registry=self.registry)
        histogram = partial(Histogram, registry=self.registry)
        self.agent = Info("garant_probe", "The location of this agent.", registry=self.registry)
        self.results = counter("garant_probe_results", "Results published, by outcome.", ["outcome"])
        self.start_delay = histogram(
            "garant_probe_start_delay_seconds",
            "How far from its slot a check was started, usually after it.",
            buckets=START_BUCKETS,
        )
        self.stall = histogram(
            "garant_probe_loop_stall_seconds",
            "How late the event loop was for a timer that it has 20 times a second.",
            buckets=START_BUCKETS,
        )
        self.missed = counter(
            "garant_probe_slots_missed",
            "Checks not started in their slot: it was too late, or the run before had not ended.",
            ["reason"],
        )
        self.wall_drift = gauge(
            "garant_probe_wall_clock_drift_seconds",
            "Wall clock minus the clock by which slots are chosen; negative after it was set back.",
        )
        self.certificate_ends = gauge(
            "garant_probe_certificate_ends_timestamp_seconds",
            "When the certificate that the check received last ends.",
            ["target", "check"],
        )
        self.check_unknown_since = gauge(
            "garant_probe_check_unknown_since_timestamp_seconds",
            "Since when every result of the check is unknown, with the latest reason.",
            ["target", "check", "reason"],
        )
        self.check_warning = gauge(
            "garant_probe_check_warning",
            "1 for a check that had a warning when it was last up.",
            ["target", "check", "reason"],
        )
        self.network_gone = gauge(
            "garant_probe_network_gone",
            "1 while most references do not answer, so that failures are unknown.",
        )
        self.reference_problem = gauge(
            "garant_probe_reference_problem", "1 while the network is gone or a reference has never answered."
        )
        self.running = gauge("garant_probe_checks_running", "Checks in flight now.")
        self.spooled = gauge("garant_probe_spool_records", "Results waiting on disk or in memory.")
        self.dropped = counter("garant_probe_dropped_records", "Results dropped because a limit was reached.")
        self.torn = counter(
            "garant_probe_spool_torn_records", "Damaged records in the spool that were left out."
        )
        self.kafka_away = gauge("garant_probe_kafka_away", "1 while Kafka does not answer.")
        self.receiver_away = gauge("garant_probe_receiver_away", "1 while the receiver takes no results.")
        self.prometheus_queries = counter(
            "garant_probe_prometheus_queries",
            "Queries to the location's Prometheus, by whether they succeeded or failed.",
            ["outcome"],
        )
        self.prometheus_query_time = histogram(
            "garant_probe_prometheus_query_seconds", "How long a query to the location's Prometheus took."
        )
        self.request_problems = gauge(
            "garant_probe_request_problems", "Problems with the last count of requests; /ready lists them."
        )

    def observe_query(self, has_succeeded: bool, took_s: float) -> None:
        self.prometheus_queries.labels("succeeded" if has_succeeded else "failed").inc()
        self.prometheus_query_time.observe(took_s)
