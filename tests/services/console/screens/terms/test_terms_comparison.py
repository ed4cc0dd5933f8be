"""The page that waits for a comparison of draft terms."""

import json
import re
from datetime import date

from fastapi import FastAPI, Response

from garant.events.codec import encode
from garant.events.terms import terms_event
from shared.previews.comparison import ComparisonProgress, DateRange
from shared.requests.status.previews import ComparedTerms
from shared.terms.drafts.preview import request_body
from tests.cli.kit.commands import serve_api
from tests.kit.databases import SetClock
from tests.kit.plans import with_plans
from tests.services.console.kit.console import CLOSED_PORT, form_token, new_console, sign_in


def test_each_poll_says_how_long_it_has_waited_until_status_is_away(tmp_path, clean_environment):
    for name in ("SLA", "BILLING", "SUPPORT", "STATUS"):
        clean_environment.setenv(f"GARANT_{name}_URL", f"http://127.0.0.1:{CLOSED_PORT}")
        clean_environment.setenv(f"GARANT_{name}_TOKEN", "token")
    status, waited, clock = FastAPI(), [], SetClock()

    @status.post("/previews/what-if")
    def compare(body: ComparedTerms):
        waited.append(body.waited_s)
        return Response(encode(ComparisonProgress(is_done=False, percent=40)))

    console = new_console(tmp_path, clock)
    sign_in(console, "olga")
    draft = encode(request_body(terms_event("2", date(2030, 1, 1), False, with_plans()))).decode()
    fields = {"form": form_token(console.get("/no-such-page").text), "draft": draft}
    with serve_api(status, "status"):
        page = console.post("/terms/comparison", data=fields).text
        assert 'value="40"' in page
        again = re.search(r'hx-post="([^"]+)"', page)[1]
        clock.now += 5_000
        assert f'hx-post="{again}"' in console.post(again, data=fields).text
    assert waited == [0, 5]
    page = console.post(again, data=fields).text
    assert ("The status service does not answer" in page, "hx-post" in page) == (True, False)


def test_polls_keep_their_range_and_the_result_names_it(tmp_path, clean_environment):
    for name in ("SLA", "BILLING", "SUPPORT", "STATUS"):
        clean_environment.setenv(f"GARANT_{name}_URL", f"http://127.0.0.1:{CLOSED_PORT}")
        clean_environment.setenv(f"GARANT_{name}_TOKEN", "token")
    status, asked, days = FastAPI(), [], DateRange(None, date(2026, 11, 15))

    @status.post("/previews/what-if")
    def compare(body: ComparedTerms):
        asked.append((body.first, body.last))
        return Response(encode(ComparisonProgress(len(asked) > 1, range=days, cut_periods=["2026-11"])))

    console = new_console(tmp_path, SetClock())
    sign_in(console, "olga")
    draft = encode(request_body(terms_event("2", date(2030, 1, 1), False, with_plans()))).decode()
    token = {"form": form_token(console.get("/no-such-page").text)}
    with serve_api(status, "status"):
        page = console.post("/terms/comparison", data=token | {"draft": draft, "to": "2026-11-15"}).text
        sent = json.loads(re.search(r"hx-vals='([^']+)'", page)[1])
        page = console.post("/terms/comparison", data=token | sent).text
    assert asked == [(None, "2026-11-15")] * 2
    for words in ("Up to 15 Nov", "late responses in this range", "only a part of November 2026"):
        assert words in page.replace("\xa0", " ")
