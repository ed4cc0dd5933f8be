"""Works out which setup steps remain before an installation can serve customers."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from msgspec import Struct

from garant.choices import Role
from garant.client.billing.overview import Overview
from garant.client.billing.seller import SellerResponse
from garant.client.status.terms import TermsResponse
from garant.client.support.backups import BackupState
from garant.client.support.setup import SetupResponse
from garant.terms import BUILT_IN_VERSION
from garant.time import DAY, parse_instant
from services.console.screens.system.connections import find_missing
from services.console.settings import ConsoleSettings
from shared.calendar import local_date
from shared.runtime.demonstration import DEMO_VERSIONS

SKIPPING_ROLES = (Role.SUPPORT, Role.BILLING, Role.OPERATIONS)
_MOVING_IN_MS = 31 * DAY
"""The Today page suggests importing past outages for this long after monitoring began."""


class Step(Struct, frozen=True):
    """A setup step, which staff complete on the page `url`. They can skip it if `is_optional`. The key of its
    texts is `wording`, or `name` if that is empty."""

    name: str
    icon: str
    url: str
    is_optional: bool = True
    wording: str = ""


def has_demo_terms(terms: Sequence[TermsResponse] | None) -> bool:
    """Whether the demonstration's terms apply, or are about to."""
    return any(one.version in DEMO_VERSIONS and one.state in ("in force", "coming") for one in terms or ())


def lacks_history(overview: Overview | None, monitored_since: str | None, now: int, zone: str) -> bool:
    """Whether past outages are missing: monitoring began recently, after the oldest subscription started."""
    if overview is None or overview.first_starts_on is None or monitored_since is None:
        return False
    since = parse_instant(monitored_since)
    return now - since < _MOVING_IN_MS and overview.first_starts_on < local_date(since, zone)


def _starts_under_built_in(terms: Sequence[TermsResponse], overview: Overview) -> bool:
    """Whether a subscription starts before the first terms, which do not deny the built-in ones."""
    first_day = min(one.effective_on for one in terms if one.effective_on)
    is_earlier = overview.first_starts_on is not None and overview.first_starts_on < first_day
    return is_earlier and any(one.version == BUILT_IN_VERSION and not one.effective_on for one in terms)


def list_steps(
    *,
    terms: Sequence[TermsResponse] | None,
    seller: SellerResponse | None,
    measuring: Mapping[str, str] | None,
    overview: Overview | None,
    setup: SetupResponse | None,
    backups: BackupState | None = None,
    abroad: bool = False,
    needs_history: bool = False,
    needs_references: bool = False,
    has_tickets: bool = True,
    console: ConsoleSettings | None = None,
) -> list[Step]:
    """Returns the remaining setup steps in order. An argument is None if its service is unreachable, and its
    step is then left out. The list is empty if `setup` is None, and in the demonstration. A vendor `abroad`
    must publish its own terms, because the built-in terms have the wrong time zone."""
    if setup is None or has_demo_terms(terms):
        return []

    def find_open() -> Iterator[Step]:
        if lacks_terms := terms is not None and all(one.effective_on is None for one in terms):
            if abroad:
                yield Step("own_terms", "terms", "/terms/new", is_optional=False)
            elif not setup.keeps_built_in_terms:
                yield Step("terms", "terms", "/terms", is_optional=False)
        elif (
            terms and overview and not setup.keeps_built_in_terms and _starts_under_built_in(terms, overview)
        ):
            yield Step("built_in", "terms", f"/terms/versions/{BUILT_IN_VERSION}")
        if seller is not None and seller.invoiced_here and seller.source is None:
            yield Step("seller", "invoices", "/system/seller", is_optional=False)
        elif seller is not None and seller.source is None:
            yield Step("seller", "invoices", "/system/seller", wording="address")
        if seller and seller.invoiced_here and (dict(seller).get("seller") or {}).get("country") == "FR":
            yield Step("france", "invoices", "/system/seller")
        if measuring is not None and all(state == "removed" for state in measuring.values()):
            yield Step("targets", "targets", "/targets/new")
        elif needs_references:
            yield Step("references", "targets", "/targets/agents/reference-hosts", is_optional=False)
        if overview is not None and not overview.subscriptions:
            name, page = ("stripe", "stripe") if overview.stripe else ("customers", "import")
            yield Step(name, "customers", f"/customers/subscriptions/{page}", is_optional=False)
        if needs_history:
            yield Step("outages", "targets", "/targets/outages/import")
        missing, wants_mail = find_missing(setup, console), "mailbox" not in setup.skipped
        # Until there are terms, nobody knows whether the vendor takes tickets.
        wants_tickets = wants_mail and (has_tickets or lacks_terms) and not setup.has_help_desk
        for part, name, icon, is_wanted in (
            ("sends", "mailbox", "email", wants_mail),
            ("receives", "incoming", "tickets", wants_tickets),
            ("sign_in", "sign_in", "people", True),
            ("portal", "portal", "globe", wants_mail),
        ):
            if is_wanted and missing[part]:
                yield Step(name, icon, f"/system/mailbox#mailbox-{part}")
        if backups and backups.is_elsewhere is False:
            yield Step("backup_place", "system", "/system/backups#place")
        if backups and backups.awaits_passphrase:
            yield Step("backup_passphrase", "system", "/system/backups#encryption", is_optional=False)
        elif backups and backups.is_elsewhere and backups.encryption == "none":
            yield Step("backup_encryption", "system", "/system/backups#encryption")

    return [step for step in find_open() if not (step.is_optional and step.name in setup.skipped)]
