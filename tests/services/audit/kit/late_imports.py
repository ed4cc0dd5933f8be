"""A journal with batches of imported outages."""

from services.sla.late_facts.facts import Facts
from services.sla.late_facts.finder import find_late_facts
from tests.services.audit.kit.evidence import Entries


def records_of(story):
    return list(Entries(story.entries).read_partition(0))


def late_imports(story):
    facts = Facts()
    for one in records_of(story):
        facts.add_record(one)
    found = find_late_facts(facts, story.projection.history, "A-1")
    return [(one.kind, one.credit_before, one.credit_after) for one in found if one.kind != "start"]
