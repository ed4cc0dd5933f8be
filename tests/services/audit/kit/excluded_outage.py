"""An outage that is excluded after its month has closed."""

from io import StringIO

from rich.console import Console

from cli.audit.explanation_page import print_explanation
from garant.time import HOUR
from services.audit.explanations.explanation import explain_credit
from services.sla.checkpoints.credit_revisions import replay_records
from tests.services.audit.kit.evidence import Entries
from tests.services.audit.kit.example_journal import credits
from tests.services.sla.kit.story import close_month, november, observed, started

OUTAGE = "2026-11-10 00:00", "2026-11-12 02:00"
CREDIT, UPTIME = "S-1/outage/2026-11-09T23:00:00.000Z", "S-1/uptime/2026-11"


def after_close(*events):
    story = november(OUTAGE)
    story.record(started("secret-2", "A-2"))
    close_month(story)
    for event in events:
        story.at(story.now + HOUR).record(event)
    story.at("2026-12-09 00:00").record(observed(story.now))
    return story


def records_of(story):
    return list(Entries(story.entries).read_partition(0))


def explained(story, credit=CREDIT):
    revisions, page = credits(records_of(story))[credit], StringIO()
    found = explain_credit(revisions, replay_records(records_of(story), revisions))
    print_explanation(Console(file=page, width=200), found, [])
    return found, " ".join(page.getvalue().split())
