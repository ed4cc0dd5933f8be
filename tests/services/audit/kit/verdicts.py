"""Explains a story's months and tickets, and serves the routes for verdicts and events."""

from services.audit.verdicts.account_verdicts import Question, read_verdicts
from shared.figures.names import Names
from shared.figures.verdict_wording import word_verdicts
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.story import close_month, november
from tests.services.sla.kit.support_story import answered, opened

TWO_HOURS = ("2026-11-10 14:00", "2026-11-10 16:00")


def dispute():
    """The target is down from 14:00 to 16:00, and the ticket about it is answered 90 minutes late."""
    story = november(TWO_HOURS)
    story.record(opened("2026-11-10 14:00"), answered("2026-11-10 16:30"))
    close_month(story)
    return story


def verdicts_of(story, name="A-1", period="2026-11"):
    return read_verdicts(replica_of(story), Question(name, period), story.now)


def text_of(found, language="en", booked=None):
    summary, sections = word_verdicts(found, Names(language, found.zone), booked or {})
    lines = (line for heading, its in sections for one in its for line in (heading, one.title, *one.lines))
    return " ".join(" ".join([summary, *lines]).split())
