"""Serves the status service's routes for explanations, evidence and monitoring gaps."""

from services.audit.evidence.api import evidence_routes, portal_evidence_routes
from services.audit.explanations.api import explanation_routes, portal_explanation_routes
from services.audit.explanations.credit_explanations import CreditExplanations
from services.audit.figures.api import gap_routes
from services.audit.replay.replica import JournalReplica
from shared.web.api import add_portal_routes
from tests.services.console.kit.console import own_kafka

PAGE_URL = "https://status.example"


class CurrentKafka:
    """Explains from the Kafka that the environment names now, because one API may serve several tests."""

    def __init__(self):
        self._by_kafka = {}

    def explain(self, *arguments):
        kafka = own_kafka()
        explanations = self._by_kafka.setdefault(
            (kafka.bootstrap, kafka.prefix), CreditExplanations(kafka, JournalReplica())
        )
        return explanations.explain(*arguments)


def add_explanation_routes(api, explanations=None):
    """Adds the routes for staff and for the portal."""
    explanations = explanations or CurrentKafka()
    api.include_router(explanation_routes(explanations))
    add_portal_routes(api, portal_explanation_routes(explanations))
    return api


def add_evidence_routes(api, builder, sign):
    """Adds the routes for staff and for the portal."""
    api.include_router(evidence_routes(builder, sign, PAGE_URL))
    add_portal_routes(api, portal_evidence_routes(builder, sign, PAGE_URL))
    return api


def add_gap_routes(api, kafka, clock):
    api.include_router(gap_routes(kafka, clock))
