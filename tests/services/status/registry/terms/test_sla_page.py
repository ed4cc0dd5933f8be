"""The SLA page shows the accepted terms with their versions, and nothing of plans that are not public."""

import re
from datetime import date
from html import escape
from urllib.parse import urljoin

import pytest
from msgspec.structs import replace

from garant.events.codec import encode
from garant.events.terms import terms_event
from garant.terms import BUILT_IN, Plan
from services.status.page.content.config import parse, public_id
from services.status.page.history.projection import PageProjection
from services.status.page.history.public_terms import public_terms
from services.status.page.rendering.page_folder import PageFolder
from shared.terms.versions import TermsVersion, no_terms
from shared.terms.wording.describe import describe_transition
from shared.topics import TERMS_EVENTS, UPTIME_CHANGES
from tests.kit.own_words import EXCLUSIONS, URL, with_words
from tests.services.sla.kit.story import instant, state, terms_with
from tests.services.status.kit import sites
from tests.services.status.kit.projected_page import SILENT_AFTER

CONFIG = "vendor: Fjord\nproduct: Fjord\ngroups: [{id: all, components: [{id: a, name: A, targets: [a]}]}]\n"
SPECIAL = Plan(uptime=terms_with(target_percent="99.987").uptime)


def version(name, day, target="99.9", **plans):
    terms = replace(terms_with(target_percent=target), plans=plans)
    return terms_event(name, date.fromisoformat(day), False, terms)


def site(*versions, config="", now="2026-11-28 12:00"):
    projection = PageProjection(parse(CONFIG + config, "status.yaml"), instant(now), SILENT_AFTER)
    for offset, event in enumerate(versions):
        projection.apply(TERMS_EVENTS, 0, offset, encode(event), (), instant("2025-01-01 00:00"))
    return projection.site(instant(now))


def read(folder):
    paths = (path for path in folder.rglob("*") if path.is_file())
    return {str(path.relative_to(folder)): path.read_text().replace("\xa0", " ") for path in paths}


def files(folder, site):
    PageFolder(folder).write(site)
    return read(folder)


def sla_pages(written):
    return sorted(path[3:].removesuffix("index.html") for path in written if path.startswith("en/sla/"))


@pytest.mark.parametrize("shown", [site(), site(version("1", "2026-01-01"), config="sla_page: false")])
def test_there_is_no_page_without_terms_of_ones_own_or_where_it_is_turned_off(tmp_path, shown):
    files(tmp_path, site(version("1", "2026-01-01")))
    assert not [path for path, text in files(tmp_path, shown).items() if "sla/" in path + text]


def test_each_version_keeps_its_address_and_the_page_follows_the_date(tmp_path):
    versions = version("a", "2025-03-01", "98"), version("b", "2026-01-01"), version("c", "2026-11-29", "97")
    folder = PageFolder(tmp_path)
    folder.write(site(*versions))
    written = read(tmp_path)
    assert sla_pages(written) == ["sla/", "sla/2025-03-01/", "sla/2026-01-01/", "sla/2026-11-29/"]
    assert 'href="sla/"' in written["en/index.html"]
    assert "at least 99.9%" in written["en/sla/index.html"]
    assert "A new version takes effect on 29 November 2026" in written["en/sla/index.html"]
    assert "From 1 March 2025 to 31 December 2025 · " in written["en/sla/2025-03-01/index.html"]
    assert "no longer in force" in written["en/sla/2025-03-01/index.html"]
    assert "not in force yet" in written["en/sla/2026-11-29/index.html"]
    folder.write(site(*versions, now="2026-11-29 00:00"))
    assert "mindestens 97 %" in read(tmp_path)["de/sla/index.html"]


def test_first_terms_that_are_still_to_come_are_shown_as_such(tmp_path):
    page = files(tmp_path, site(version("1", "2027-01-01")))["en/sla/index.html"]
    assert "not in force yet" in page
    assert "99.5" not in page


def test_a_plan_that_is_not_public_changes_no_byte_of_any_file(tmp_path):
    config, team = "public_plans: [team]", Plan(quota=None)
    without = site(
        version("1", "2026-01-01", team=team), version("2", "2027-01-01", "99", team=team), config=config
    )
    with_it = site(
        version("1", "2026-01-01", team=team, acme=Plan()),
        version("a deal", "2026-06-01", team=team, acme=SPECIAL),
        version("2", "2027-01-01", "99", team=team, acme=SPECIAL),
        version("another deal", "2027-01-01", "99", team=team, acme=SPECIAL, bigcorp=SPECIAL),
        config=config,
    )
    assert files(tmp_path / "with", with_it) == files(tmp_path / "without", without)
    assert "sla/plans/team/2027-01-01/" in sla_pages(read(tmp_path / "with"))


def test_a_version_that_is_named_after_such_a_plan_is_shown_without_its_name(tmp_path):
    written = files(
        tmp_path,
        site(
            version("2026-ACME-AG", "2026-01-01", acme_ag=SPECIAL),
            version("without Acme AG", "2027-01-01", "99"),
        ),
    )
    assert "From 1 January 2026" in written["en/sla/index.html"]
    assert "acme" not in str(written).lower()


def test_a_plan_has_versions_of_its_own_and_ends_when_it_is_dropped():
    base, plan = site(
        version("1", "2025-01-01"),
        version("2", "2025-06-01", gold=SPECIAL),
        version("3", "2026-01-01", "99", gold=SPECIAL),
        version("4", "2026-06-01", "99"),
        config="public_plans: [gold, unknown]",
    ).sla
    assert [(one.name, one.ends_on) for one in base.versions] == [("1", date(2026, 1, 1)), ("3", None)]
    assert [(one.name, one.ends_on) for one in plan.versions] == [("2", date(2026, 6, 1))]


def test_a_plan_that_is_taken_off_the_list_disappears_from_the_folder(tmp_path):
    terms = version("1", "2026-01-01", acme=SPECIAL, team=Plan())
    assert "99.987" in str(files(tmp_path, site(terms, config="public_plans: [acme, team]")))
    PageFolder(tmp_path).withdraw_sla(["acme", "team", "new"])
    assert "sla/plans/acme/" in sla_pages(read(tmp_path))
    assert not re.search("acme|99.987", str(files(tmp_path, site(terms, config="public_plans: [team]"))))
    assert not list(tmp_path.rglob("acme"))


def test_terms_without_any_promise_say_so(tmp_path):
    nothing = replace(BUILT_IN, uptime=None, outage=None, support=None, quota=None)
    shown = site(terms_event("1", date(2026, 1, 1), False, nothing))
    assert "no commitments" in files(tmp_path, shown)["en/sla/index.html"]


def test_names_stay_text_and_every_link_leads_to_a_file(tmp_path):
    pages = files(tmp_path, sites.with_sla())
    assert f"sla/plans/{public_id(sites.HOSTILE_PLAN)}/2026-06-01/" in sla_pages(pages)
    assert "../&lt;b&gt;Gold" in pages["en/sla/index.html"]
    for path in (path for path in pages if "/sla/" in path):
        assert not re.search("<script|<b>", pages[path])
        for link in re.findall('href="([^"#:]+)"', pages[path]):
            assert re.sub("/$", "/index.html", urljoin(f"/{path}", link))[1:] in pages, (path, link)


def test_the_built_in_terms_are_shown_to_those_who_ask_and_become_an_earlier_version(tmp_path):
    written = files(tmp_path, site(config="sla_page: true"))
    assert sla_pages(written) == ["sla/", "sla/first/"]
    assert "First version · Version <bdi>2023-02-02" in written["en/sla/index.html"]
    assert "at least 99.5%" in written["en/sla/index.html"]
    written = files(tmp_path, site(version("1", "2026-01-09"), config="sla_page: true"))
    assert 'sla/first/">Until 8 January 2026' in written["en/sla/index.html"]
    assert "Fino all’8 gennaio 2026" in written["it/sla/first/index.html"]
    assert "no longer in force" in written["en/sla/first/index.html"]


def test_terms_from_the_beginning_replace_the_built_in_ones_and_have_no_date(tmp_path):
    written = files(tmp_path, site(version("1", "0001-01-01"), config="sla_page: true"))
    assert sla_pages(written) == ["sla/", "sla/first/"]
    assert not re.search("99.5|January 1", written["en/sla/first/index.html"])


def test_the_built_in_terms_are_not_shown_while_it_is_unknown_whether_others_apply():
    now = instant("2026-11-28 12:00")
    projection = PageProjection(parse(CONFIG + "sla_page: true", "status.yaml"), now, SILENT_AFTER)
    projection.consumed_until = 0
    assert projection.site(now).sla == ()


@pytest.mark.parametrize("applied", [True, False])
def test_the_pages_name_the_built_in_promise_only_if_it_applied(tmp_path, applied):
    now = instant("2026-11-28 12:00")
    projection = PageProjection(parse(CONFIG + "sla_page: true", "status.yaml"), now, SILENT_AFTER)
    first = replace(version("1", "2027-01-01"), built_in_applied=applied)
    projection.apply(TERMS_EVENTS, 0, 0, encode(first), (), now)
    projection.apply(UPTIME_CHANGES, 0, 0, encode(state("2026-11-28 11:30", "up", target="a")), (), now)
    shown = projection.site(now)
    naming = {path for path, text in files(tmp_path, shown).items() if "99.5" in text}
    assert naming > {"en/sla/first/index.html", "en/index.html"} if applied else not naming
    assert shown.decides_credits == applied


def worded(name, day, **changed):
    return terms_event(name, date.fromisoformat(day), False, with_words(**changed))


def test_the_vendors_words_are_text_in_every_language(tmp_path):
    written = files(tmp_path, site(worded("1", "2026-01-01")))
    english, italian = written["en/sla/index.html"], written["it/sla/index.html"]
    assert (
        english.index("only a summary") < english.index(f'href="{escape(URL)}"') < english.index("We promise")
    )
    for page in (english, italian):
        assert escape(EXCLUSIONS) in page
        assert page.count(escape("P1 <i>{0}")) == 2  # beside its response time and its definition
        assert "Nobody can work." in page
        assert re.findall(r'id="(clause-\d)"', page) == ["clause-1", "clause-2"]


def test_a_missing_language_shows_the_vendors_default():
    [document] = public_terms([TermsVersion("1", date.min, with_words(), 1)], [], "de")
    assert [one.title for one in document.versions[0].sections["it"][-2:]] == ["Ausschlüsse", "Anspruch"]


def test_a_change_of_words_in_one_language_is_a_version(tmp_path):
    old, new = ([{"title": {"en": "A"}, "text": {"en": "B", "de": text}}] for text in ("alt", "neu"))
    written = files(
        tmp_path, site(worded("1", "2026-01-01", clauses=old), worded("2", "2026-06-01", clauses=new))
    )
    assert ">neu<" in written["de/sla/index.html"]
    assert ">alt<" in written["de/sla/2026-01-01/index.html"]


def test_terms_of_nothing_but_words_still_say_that_they_promise_nothing(tmp_path):
    event = terms_event("1", date(2026, 1, 1), False, with_words(no_terms("UTC").terms))
    assert "make no commitments" in files(tmp_path, site(event))["en/sla/index.html"]


@pytest.mark.parametrize("support", [None, BUILT_IN.support])
def test_support_is_named_only_if_a_version_promises_any(tmp_path, support):
    old = replace(BUILT_IN, support=support, quota=None)
    new = replace(terms_with(target_percent="99.9"), support=None, quota=None)
    versions = terms_event("1", date(2026, 1, 1), False, old), terms_event("2", date(2026, 6, 1), False, new)
    page, sentence = (
        files(tmp_path, site(*versions))["en/sla/index.html"],
        describe_transition("en", old, new),
    )
    assert sentence in page
    assert ("support" in page.partition("<main")[2]) == bool(support)
