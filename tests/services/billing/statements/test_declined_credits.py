"""A customer who knew of a credit learns that it was declined and why, but not by whom."""

import pytest

from tests.cli.kit.commands import garant, refusal, serve_api
from tests.services.billing.kit.basics import credit
from tests.services.billing.kit.corrected_statements import desk  # noqa: F401
from tests.services.billing.kit.customer_emails import NOVEMBER, attached, post, words  # noqa: F401

REASON = "Invoices 7 & 8 are <b>overdue</b> {since} #May"


async def test_each_decline_and_each_withdrawal_is_emailed(post, billing):  # noqa: F811
    post.switch(credits=True)
    post.close_november()
    billing.book(credit("10.00", period="2026-11"))
    assert await post.send()
    for _ in range(2):
        billing.decline(NOVEMBER, REASON)
        (email,) = (await post.send()).values()
        assert f"Declined: CHF 10.00 Reason: {REASON} Status: Declined" in words(email)
        assert "<b>overdue" not in email.get_body().get_content() or not email.get_body("html")
        billing.reinstate(NOVEMBER)
        assert "We no longer decline this credit. Status: To be deducted" in await post.text()


@pytest.mark.parametrize("is_claimed", [False, True])
async def test_a_held_credit_that_no_email_named_is_told_only_if_it_was_claimed(post, billing, is_claimed):  # noqa: F811
    post.close_november()
    billing.book(credit("90000.00", period="2026-11", claim={"until": None}))
    if is_claimed:
        billing.claim(NOVEMBER)
    post.switch(credits=True)
    billing.decline(NOVEMBER)
    assert len(await post.send()) == is_claimed
    billing.reinstate(NOVEMBER)
    emails = (await post.send()).values()
    assert ["Status: under review" in words(one) for one in emails] == [True] * is_claimed


async def test_a_decline_by_command_is_previewed_and_corrects_a_sent_statement(desk, billing):  # noqa: F811
    billing.book(credit("10.00", period="2026-11"))
    await desk.send_november()
    with serve_api(desk.api, "billing"):
        decline = f"credit decline {NOVEMBER} --by carla"
        assert "--reason" in refusal(decline)
        assert "CHF 10.00 of 10.00 will not be paid" in garant(decline, "--dry-run", "--reason", REASON)
        assert await desk.outdated() == {}
        assert "No email is sent" in garant(decline, "--dry-run", "--reason", REASON)
        desk.switch(credits=True)
        assert "gets an email" in garant(decline, "--dry-run", "--reason", REASON)
        assert [garant(decline, "--reason", REASON)[-2] for _ in range(2)] == ["1", "0"]
        assert "Status: Declined" in await desk.text()
        assert await desk.outdated() == {"2026-11": {"uptime-credit": ("10.00", "0.00")}}
        desk.decide("send")
        statement = " ".join(attached((await desk.send())["C-1"]).split())
        assert "Declined (Invoices 7 & 8 are" in statement
        assert "Lapsed" not in statement
        assert "so nothing changes" in garant(decline, "--reason", "Another reason")
        assert "taken back: 1" in garant(decline, "--undo")
        assert "is not declined" in garant(decline, "--undo")
    logged = [one["action"] for one in desk.http.get("/activity").json() if one["author"] == "carla"]
    assert sorted(logged) == ["credit.declined", "credit.reinstated"]


async def test_a_customer_who_has_received_a_part_is_told_that_the_rest_is_declined(post, billing):  # noqa: F811
    post.close_november()
    billing.book(credit("10.00", period="2026-11"))
    billing.settle(NOVEMBER, "4.00")
    post.switch(credits=True)
    billing.decline(NOVEMBER)
    assert "Declined: CHF 6.00" in await post.text()


async def test_the_decline_of_an_increase_is_emailed_although_nothing_was_due_before(post, billing):  # noqa: F811
    post.switch(credits=True)
    post.close_november()
    billing.book(credit("10.00", period="2026-11"))
    assert await post.send()
    billing.decline(NOVEMBER)
    assert await post.send()
    billing.book(credit("15.00", total="25.00", revision=2, period="2026-11"))
    assert not await post.send()
    billing.decline(NOVEMBER, "Still unpaid")
    assert "Declined: CHF 25.00 Reason: Still unpaid" in await post.text()


async def test_a_declined_credit_that_falls_to_nothing_is_not_called_reinstated(post, billing):  # noqa: F811
    post.switch(credits=True)
    post.close_november()
    billing.book(credit("10.00", period="2026-11"))
    assert await post.send()
    billing.decline(NOVEMBER)
    billing.book(credit("-10.00", total="0.00", revision=2, period="2026-11"))
    text = await post.text()
    assert "Status: Withdrawn" in text
    assert "no longer decline" not in text
