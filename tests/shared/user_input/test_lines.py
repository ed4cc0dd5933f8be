"""Files of events, as editors and shells save them."""

import json

import pytest
from click.testing import CliRunner

from cli.audit.replay import replay
from cli.publish import Unpublishable, publish, read_events
from garant.events.codec import encode
from garant.terms import BUILT_IN
from shared.user_input.lines import MAX_LINE_BYTES

STARTED = {
    **{"type": "SubscriptionStarted", "account": "Müller 上", "subscription": "S-1", "deployment": "cloud"},
    **{"targets": ["shop"], "price": "1200.00", "currency": "CHF", "term": "year", "starts_on": "2026-11-01"},
    "language": "fr",
}


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-be"])
def test_a_history_has_the_same_digest_however_it_was_saved(encoding):
    text = "".join(
        json.dumps({"recorded_at": "2026-11-01T00:00:00.000Z", "event": event}, ensure_ascii=False) + "\n"
        for event in (STARTED, {"type": "ClockAdvanced"})
    )
    clean = CliRunner().invoke(replay, ["-"], input=text.encode())
    saved = CliRunner().invoke(replay, ["-"], input=text.replace("\n", "\r\n").encode(encoding))
    assert "QuotaOpened" in clean.stdout
    assert (saved.exit_code, saved.stdout) == (0, clean.stdout)


def test_a_line_without_an_end_is_refused():
    endless = b"\n" + b"x" * (MAX_LINE_BYTES + 1)
    assert "line 2: longer than" in CliRunner().invoke(replay, ["-"], input=endless).stderr
    assert "Nothing was published" in str(CliRunner().invoke(publish, ["-"], input=endless).exception)


def test_a_key_that_publishing_would_drop_is_named(capsys):
    line = json.dumps(STARTED | {"seats": 5}).encode()
    assert len(read_events([line, line])) == 2
    assert capsys.readouterr().err.count("seats is not known") == 1
    assert read_events([json.dumps(STARTED | {"plan": {"name": "gold"}}).encode()])[0].plan is None
    assert "plan is not the name of a plan" in capsys.readouterr().err

    terms = {"type": "TermsPublished", "version": "2", "effective_on": "2027-01-01", "major": False}
    line = json.dumps(terms | {"terms": json.loads(encode(BUILT_IN))}).encode()
    assert read_events([line])[0].terms == BUILT_IN
    with pytest.raises(Unpublishable, match=r"line 1: terms\.support\.week\.thur: .* did you mean `thu`"):
        read_events([line.replace(b'"thu"', b'"thur"')])
