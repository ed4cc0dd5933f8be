"""Subscribing by email: only a confirmation subscribes, one click unsubscribes, and nobody learns who is
subscribed."""

from __future__ import annotations

import asyncio
import re
from concurrent.futures import ThreadPoolExecutor
from html.parser import HTMLParser

import pytest
from sqlalchemy import Engine, select

from garant.choices import LANGUAGES
from garant.time import DAY, HOUR, Instant
from services.status.page.subscribers.forms import RequestCounter
from services.status.page.subscribers.subscriptions import Limits, delete_unconfirmed
from services.status.tables import notifications, subscription_requests
from shared.database import read_transaction, write_transaction
from tests.services.status.kit.basics import ANNA, NOW, ON_BOTH, rows, site
from tests.services.status.kit.subscribers import FORM, Public, confirmed


async def test_only_the_button_behind_the_emailed_link_confirms(engine: Engine) -> None:
    public = Public(engine)
    asked = await public.subscribe()
    assert (asked.status_code, public.subscribers()) == (200, [])
    (link,) = public.links()
    assert link.startswith("/fr/confirm/")
    for _ in range(3):  # as programs do that look what is behind the links of a mail
        shown = await public.ask("GET", link)
        assert (shown.status_code, public.subscribers()) == (200, [])
        assert (await public.ask("HEAD", link)).status_code == 200
    (form,) = forms(shown.text)
    assert (form["method"], form["action"]) == ("post", link)
    assert (await public.ask("POST", link)).status_code == 200
    assert [one.address for one in public.subscribers()] == [ANNA]
    assert (await public.ask("POST", link)).status_code == 200  # a double click
    assert len(public.subscribers()) == 1


@ON_BOTH
async def test_other_spellings_of_an_address_get_no_more_confirmations(engine: Engine) -> None:
    public = Public(engine, allowance=Limits(per_source=100))
    ways = [
        *("anna.muster@bücher.example", "Anna.Muster@Bücher.Example", "ANNAMUSTER@xn--bcher-kva.example"),
        *("anna.muster+1@bücher.example", "annamuster+2@BÜCHER.example", "a.n.n.a.muster@bücher.example"),
    ]
    for way in ways:
        answer = await public.ask("POST", "/en/subscribe/", {**FORM, "email": way})
        assert answer.status_code == 200
    with read_transaction(engine) as connection:
        written = [one.address for one in connection.execute(select(subscription_requests))]
    domain = "xn--bcher-kva.example"
    assert sorted(written) == [f"{name}@{domain}" for name in ("ANNAMUSTER", "Anna.Muster", "anna.muster")]


async def test_confirmations_to_one_domain_are_limited(engine: Engine) -> None:
    public = Public(engine, allowance=Limits(per_source=100, per_domain=2))

    async def ask(email: str) -> int:
        return (await public.ask("POST", "/en/subscribe/", {**FORM, "email": email})).status_code

    assert [await ask(f"{number}@a.example") for number in range(3)] == [200, 200, 429]
    assert await ask("0@b-a.example") == 200
    with write_transaction(engine) as connection:
        connection.execute(subscription_requests.update().values(subscriber="one"))  # people who do want it
    assert await ask("2@a.example") == 200


async def test_the_answer_does_not_depend_on_who_is_subscribed(engine: Engine) -> None:
    public = Public(engine, allowance=Limits(per_mailbox=2, per_source=100))
    first = await public.subscribe()
    await public.ask("POST", public.links()[0])
    subscribed = await public.subscribe()
    too_often = await public.subscribe()
    assert first.content == subscribed.content == too_often.content
    assert first.headers == subscribed.headers == too_often.headers
    assert len(public.links()) == 2
    assert (await public.subscribe("new@demo.example")).content == first.content
    public.clock.now = Instant(NOW + DAY + 1)
    await public.subscribe()
    assert len(public.links()) == 4


@pytest.mark.parametrize("field", ["component", "group"])
async def test_a_form_whose_choices_have_all_left_the_page_is_shown_again(engine: Engine, field: str) -> None:
    public = Public(engine)
    refused = await public.subscribe(language="en", **{field: ["gone"]})
    assert (refused.status_code, public.links(), len(forms(refused.text))) == (422, [], 1)
    assert "Please choose again" in refused.text
    assert f'value="{ANNA}"' in refused.text


async def test_subscribing_again_replaces_the_choice_of_components(
    engine: Engine,
) -> None:
    public = Public(engine)
    await confirmed(public, component=["api", "nothing"])
    await public.subscribe("Anna@DEMO.example", "de", component=["web"])  # never confirmed
    assert [one.components for one in public.subscribers()] == [["api"]]
    await public.subscribe("anna@DEMO.example", "de", group=["g"])
    await public.ask("POST", public.links()[-1])
    (subscriber,) = public.subscribers()
    assert (subscriber.language, subscriber.components) == ("de", ["api", "web"])
    await confirmed(public)
    assert public.subscribers()[0].components is None


async def test_one_click_unsubscribes_and_erases_the_subscriber(engine: Engine) -> None:
    public = Public(engine)
    path = await confirmed(public)
    await public.subscribe()
    shown = await public.ask("GET", path)
    assert (shown.status_code, len(public.subscribers())) == (200, 1)
    kind = {"Content-Type": "application/x-www-form-urlencoded"}
    ended = await public.ask("POST", path, content=b"List-Unsubscribe=One-Click", headers=kind)
    assert (ended.status_code, public.subscribers(), rows(engine, subscription_requests)) == (200, [], [])
    left = rows(engine, notifications)
    assert {row.purpose for row in left} == {"erase"}
    assert (
        sorted(max(0, row.due_at - NOW) for row in left) == [0] * 3 + [HOUR] * 3
    )  # reader and both subscription_requests, twice
    assert ANNA not in str(left)
    again = await public.ask("POST", path)
    assert again.status_code == 200
    assert re.findall("<h1.*</h1>", again.text)[0] in ended.text


@pytest.mark.parametrize("method", ["GET", "POST"])
async def test_a_damaged_link_says_so_and_changes_nothing(engine: Engine, method: str) -> None:
    public = Public(engine)
    path = await confirmed(public, language="en")
    contacts = "/en/unsubscribe/contact" + "0" * 40
    for damaged in (path[:-1], path[:-42], path.lower(), contacts[:-1], contacts[:-4]):
        answer = await public.ask(method, damaged)
        assert (answer.status_code, forms(answer.text)) == (404, [])
        assert "This link is incomplete" in answer.text
    assert "This link is incomplete" in (await public.ask(method, public.links()[0][:-1])).text
    assert "This link is incomplete" in (await public.ask("GET", path[:-43])).text
    assert len(public.subscribers()) == 1


@pytest.mark.parametrize("form", ["{}{}.", "{}{}).", "{}{}%3E", "{}{}_", "{}{}%20Acme", "{}%0D%0A%20{}"])
async def test_a_link_works_with_what_an_email_program_adds(engine: Engine, form: str) -> None:
    public = Public(engine)

    async def follow(path: str) -> None:
        (button,) = forms((await public.ask("GET", form.format(path[:-9], path[-9:]))).text)
        assert (await public.ask("POST", str(button["action"]))).status_code == 200

    await public.subscribe()
    await follow(public.links()[0])
    await follow(f"/fr/unsubscribe/{public.subscribers()[0].unsubscribe_token}")
    assert public.subscribers() == []


@ON_BOTH
async def test_the_link_of_an_ended_subscription_also_ends_a_later_one(engine: Engine) -> None:
    public = Public(engine)
    path = await confirmed(public, language="en")
    page = (await public.ask("GET", path)).text
    for _ in range(3):
        assert "You are unsubscribed" in (await public.ask("POST", path)).text
        assert (public.subscribers(), (await public.ask("GET", path)).text) == ([], page)
        await confirmed(public, "Anna@demo.example")


async def test_an_old_link_does_not_subscribe_again(engine: Engine) -> None:
    public = Public(engine)
    await public.subscribe()
    await public.subscribe()
    first, second = public.links()
    await public.ask("POST", first)
    path = f"/fr/unsubscribe/{public.subscribers()[0].unsubscribe_token}"
    files = {"List-Unsubscribe": (None, "One-Click")}  # RFC 8058 allows multipart, too
    assert (await public.ask("POST", path, files=files)).status_code == 200
    for link in (first, second):
        assert (await public.ask("POST", link)).status_code == 404
    assert public.subscribers() == []


async def test_unconfirmed_addresses_are_erased_after_48_hours(engine: Engine) -> None:
    public = Public(engine)
    await public.subscribe()
    (link,) = public.links()
    public.clock.now = Instant(NOW + 48 * HOUR)
    assert (await public.ask("GET", link)).status_code == 404
    assert (await public.ask("POST", link)).status_code == 404
    with write_transaction(engine) as connection:
        assert delete_unconfirmed(connection, Instant(NOW + 48 * HOUR - 1)) == 0
        assert delete_unconfirmed(connection, public.clock()) == 1
    assert rows(engine, subscription_requests) == []
    assert ANNA not in str(rows(engine, notifications))
    assert {row.purpose for row in rows(engine, notifications)} == {"erase"}


async def test_requests_are_limited_by_source_and_in_all(engine: Engine) -> None:
    public = Public(engine, allowance=Limits(per_source=2, in_all=3))
    answers = [await public.subscribe(f"user{number}@demo.example") for number in range(3)]
    assert [one.status_code for one in answers] == [200, 200, 429]
    other = await public.ask("POST", "/fr/subscribe/", FORM, source="192.0.2.2")
    assert other.status_code == 200
    full = await public.ask("POST", "/fr/subscribe/", {**FORM, "email": "z@demo.example"}, source="192.0.2.3")
    assert full.status_code == 429
    assert len(public.links()) == 3


def test_a_household_on_ipv6_is_one_source_and_memory_is_bounded() -> None:
    counter = RequestCounter(2)
    assert counter.allows("2001:db8:1:2::1", NOW)
    assert counter.allows("2001:db8:1:2:ffff::9", NOW)
    assert not counter.allows("2001:db8:1:2::3", NOW)
    assert counter.allows("2001:db8:1:3::1", NOW)
    assert counter.allows("2001:db8:1:2::3", Instant(NOW + HOUR))
    assert counter.allows("::ffff:192.0.2.1", NOW)
    assert counter.allows("192.0.2.1", NOW)
    assert not counter.allows("192.0.2.1", NOW)
    for number in range(30_000):
        counter.allows(f"10.{number >> 8}.{number & 255}.1", NOW)
    assert len(counter._requests) <= 10_000


@pytest.mark.parametrize(
    "address",
    [
        "",
        "anna",
        "anna@demo.example, eve@evil.example",
        "anna@demo.example\r\nBcc: eve@evil.example",
        "@",
        "x" * 300,
    ],
)
async def test_invalid_addresses_are_refused(engine: Engine, address: str) -> None:
    public = Public(engine)
    answer = await public.subscribe(address)
    assert (answer.status_code, public.links()) == (422, [])
    assert "evil" not in answer.text


async def test_unexpected_requests_do_no_harm(engine: Engine) -> None:
    public = Public(engine)
    for body in (b"\xff" * 100, b"email=" + b"a" * 200_000, b"&" * 5_000, b"email=%00%0d%0a@x", b"{}"):
        assert (await public.ask("POST", "/fr/subscribe/", content=body)).status_code == 422
    trapped = await public.subscribe(website="https://spam.example/")
    assert trapped.content == (await public.subscribe()).content
    assert len(public.links()) == 1
    for path in ("/fr/confirm/", "/xx/confirm/a", "/fr/confirm/a/b", "/fr/else/a"):
        assert (await public.ask("GET", path)).status_code == 404
    assert (await public.ask("DELETE", "/fr/confirm/abc")).status_code == 404
    assert (await public.ask("POST", "/fr/confirm/" + "é" * 500)).status_code == 404
    assert (await public.ask("POST", "/fr/unsubscribe/" + "x" * 5_000)).status_code == 404


async def test_without_an_address_of_the_page_nobody_can_subscribe(engine: Engine) -> None:
    for page in (None, site(url="")):
        public = Public(engine, page)
        assert (await public.subscribe()).status_code == 503
        assert public.links() == []


@pytest.mark.parametrize("language", LANGUAGES)
async def test_answers_are_in_the_language_of_the_page(engine: Engine, language: str) -> None:
    public = Public(engine)
    path = await confirmed(public)
    path = path.replace("/fr/", f"/{language}/")
    answers = [
        await public.subscribe(language=language),
        await public.subscribe("no", language),
        await public.ask("GET", public.links()[-1]),
        await public.ask("GET", f"/{language}/confirm/old"),
        await public.ask("GET", path),
        await public.ask("POST", path),
    ]
    for answer in answers:
        assert f'<html lang="{language}' in answer.text
        assert "<script" not in answer.text
        assert re.search(r"<h1[ >]", answer.text)
        assert answer.headers["Content-Language"] == language
    assert len({answer.text for answer in answers}) == len(answers)


@ON_BOTH
def test_simultaneous_confirmations_make_one_subscriber(engine: Engine) -> None:
    public = Public(engine)
    asyncio.run(public.subscribe())
    asyncio.run(public.subscribe())
    links = public.links() * 4

    def click(link: str) -> int:
        return asyncio.run(public.ask("POST", link)).status_code

    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(click, links)) == [200] * 8
    assert len(public.subscribers()) == 1


async def test_without_the_database_the_answer_asks_to_try_again(engine: Engine) -> None:
    public = Public(engine)
    with write_transaction(engine) as connection:
        connection.exec_driver_sql("DROP TABLE subscribers")
        connection.exec_driver_sql("DROP TABLE subscription_requests")
    assert (await public.subscribe()).status_code == 503
    assert (await public.ask("POST", "/fr/unsubscribe/x")).status_code == 503


def forms(page: str) -> list[dict[str, str | None]]:
    """The attributes of the forms on a page."""
    found: list[dict[str, str | None]] = []

    class Forms(HTMLParser):
        def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
            if tag == "form":
                found.append(dict(attrs))

    Forms().feed(page)
    return found
