"""Sites of every kind, made by hand: what pages are rendered from in tests, and looked at in a browser."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, date, datetime, timedelta
from random import Random

import msgspec

from garant.choices import LANGUAGES
from garant.client.status.maintenance import Phase
from garant.client.status.targets import UptimeStatus
from garant.terms import BUILT_IN, BUILT_IN_SUPPORT, Plan
from services.status.page.content.model import (
    Component,
    ComponentOutage,
    Day,
    FailureCause,
    Figure,
    Group,
    Incident,
    MaintenanceWindow,
    Month,
    PostMortem,
    PublicKey,
    Site,
    StatusChange,
    Texts,
    Update,
    mark_incidents,
)
from services.status.page.history.public_terms import public_terms
from services.status.page.rendering.page_files import SiteFiles
from services.status.page.rendering.renderer import PageRenderer
from shared.terms.versions import TermsVersion

ZONE = "Europe/Zurich"
NOW = 1_795_887_010_000
"""28 November 2026, 18:30:10 in Zurich."""
TODAY = date(2026, 11, 28)
MINUTE, HOUR, DAY = 60_000, 3_600_000, 86_400_000

UP, DOWN, UNMEASURED = UptimeStatus.UP, UptimeStatus.DOWN, UptimeStatus.UNMEASURED
WHOLE_DAY_UP = Figure(window_ms=DAY)


def ms(text: str) -> int:
    """An instant (ms) of an RFC 3339 text in UTC."""
    return round(datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp() * 1_000)


def same(text: str) -> Texts:
    """A text that is the same in each language."""
    return dict.fromkeys(LANGUAGES, text)


def list_files(site: Site) -> dict[str, Callable[[], bytes]]:
    """What renders each of the site's files, by path; in English where an address has no language."""
    return {file.path: file.render for file in SiteFiles(site, "en", PageRenderer()).all()}


def render(site: Site, path: str) -> str:
    """One of the site's files, in English where its address has no language."""
    files = SiteFiles(site, "en", PageRenderer()).all()
    return next(file for file in files if file.path == path).render().decode()


def texts(fr: str, de: str, it: str, en: str) -> Texts:
    return {"fr": fr, "de": de, "it": it, "en": en}


def days(special: dict[int, Day | Figure] | None = None, watched: int = 90) -> tuple[Day, ...]:
    """90 days up to today; `special` by how many days ago; those before `watched` days were not watched."""
    made = []
    for ago in range(89, -1, -1):
        day = TODAY - timedelta(days=ago)
        figure = WHOLE_DAY_UP if ago else Figure(window_ms=18 * HOUR + 30 * MINUTE)
        if ago >= watched:
            figure = Figure(window_ms=0)
        found = (special or {}).get(ago, figure)
        made.append(
            msgspec.structs.replace(found, day=day, over=ago > 0)
            if isinstance(found, Day)
            else Day(day=day, figure=found, over=ago > 0)
        )
    return tuple(made)


def months(
    special: dict[int, Figure] | None = None, n: int = 13, corrected: tuple[int, ...] = ()
) -> tuple[Month, ...]:
    """This month and those before it, newest first; `special` by how many months ago."""
    made = []
    for ago in range(n):
        month = date(2026 - (ago > 10), (11 - ago - 1) % 12 + 1, 1)
        figure = (special or {}).get(ago, Figure(window_ms=(30 if ago else 27) * DAY))
        made.append(
            Month(
                month=month,
                figure=figure,
                target_percent="99.5",
                met=figure.down_ms * 1_000 <= figure.measured_ms * 5 if figure.measured_ms else None,
                over=ago > 0,
                corrected=ago in corrected,
            )
        )
    return tuple(made)


def component(
    name: str,
    label: Texts,
    status: UptimeStatus = UptimeStatus.UP,
    *,
    description: Texts | None = None,
    since: int | None = NOW - 40 * DAY,
    special: dict[int, Day | Figure] | None = None,
    special_months: dict[int, Figure] | None = None,
    watched: int = 90,
    n: int = 13,
    outages: tuple[ComponentOutage, ...] = (),
    maintenance_now: bool = False,
    corrected: tuple[int, ...] = (),
) -> Component:
    return Component(
        id=name,
        name=label,
        description=description or same(""),
        status=status,
        since=since,
        as_of=None if since is None else NOW - 20_000,
        days=days(special, watched),
        months=months(special_months, n, corrected),
        outages=outages,
        maintenance_now=maintenance_now,
        known_since=None if since is None else NOW - 400 * DAY,
    )


def site(
    components: list[Component],
    groups: tuple[Group, ...] | None = None,
    *,
    product: str = "Fjord",
    vendor: str = "Fjord Software AG",
    url: str = "https://status.fjord.example",
    incidents: tuple[Incident, ...] = (),
    maintenance: tuple[MaintenanceWindow, ...] = (),
    changes: tuple[StatusChange, ...] = (),
    silent: bool = False,
    written_at: int = NOW,
    last_report_at: int | None = NOW - 20_000,
) -> Site:
    by_month: dict[date, tuple[StatusChange, ...]] = {}
    for change in sorted(changes, key=lambda one: -one.at):
        month = datetime.fromtimestamp(change.at / 1_000, tz=UTC).date().replace(day=1)
        by_month[month] = (*by_month.get(month, ()), change)
    return Site(
        vendor=vendor,
        product=same(product),
        url=url,
        contact="mailto:support@fjord.example",
        zone=ZONE,
        written_at=written_at,
        last_report_at=last_report_at,
        silent=silent,
        silent_after_ms=90 * MINUTE,
        groups=groups
        or (
            Group(
                "app",
                texts("Application", "Anwendung", "Applicazione", "Application"),
                _ids(components, "app"),
            ),
            Group("data", texts("Données", "Daten", "Dati", "Data"), _ids(components, "data")),
        ),
        components=mark_incidents({one.id: one for one in components}, incidents),
        incidents=incidents,
        maintenance=maintenance,
        changes=by_month,
    )


def _ids(components: list[Component], group: str) -> tuple[str, ...]:
    """The usual components that store something are in the group "data", all others in "app"."""
    return tuple(one.id for one in components if (one.id in ("base", "files")) is (group == "data"))


WEB = texts("Application web", "Web-Anwendung", "Applicazione web", "Web application")
API = texts("Interface de programmation (API)", "Programmierschnittstelle (API)", "Interfaccia (API)", "API")
MAIL = texts("Envoi d’e-mails", "E-Mail-Versand", "Invio di e-mail", "Outgoing mail")
BASE = texts("Base de données", "Datenbank", "Banca dati", "Database")
FILES = texts("Stockage des fichiers", "Dateiablage", "Archivio dei file", "File storage")
WEB_IS = same("What you open in your browser.")


def turned(
    id: str,
    component: str,
    at: int,
    status: UptimeStatus,
    before: UptimeStatus = UptimeStatus.UP,
    *causes: FailureCause,
    confirmed_after: int = MINUTE,
    corrected: bool = False,
) -> StatusChange:
    """A change that was certain a minute later."""
    return StatusChange(id, component, at, status, before, at + confirmed_after, causes, corrected=corrected)


_FAILED, _REPAIRED = NOW - 19 * DAY, NOW - 19 * DAY + 47 * MINUTE
OLD_OUTAGE = ComponentOutage("k1", "web", _FAILED, _REPAIRED, 47 * MINUTE, (FailureCause.TIMEOUT,))
OLD_CHANGES = (
    turned("a1", "web", _FAILED, DOWN, UP, FailureCause.TIMEOUT),
    turned("a2", "web", _REPAIRED, UP, DOWN),
    turned("a3", "mail", NOW - 33 * DAY, UNMEASURED, confirmed_after=0),
    turned("a4", "mail", NOW - 33 * DAY + 5 * HOUR, UP, UNMEASURED, confirmed_after=0),
)


def usual() -> list[Component]:
    """Five components in two groups with the past of any product; all up now."""
    return [
        component(
            "web",
            WEB,
            description=WEB_IS,
            since=_REPAIRED,
            special={19: Figure(window_ms=DAY, down_ms=47 * MINUTE)},
            special_months={0: Figure(window_ms=27 * DAY + 18 * HOUR, down_ms=47 * MINUTE)},
            outages=(OLD_OUTAGE,),
        ),
        component("api", API, special={61: Figure(window_ms=DAY, down_ms=5 * HOUR)}),
        component(
            "mail",
            MAIL,
            special={33: Figure(window_ms=DAY, unmeasured_ms=5 * HOUR)},
            special_months={1: Figure(window_ms=31 * DAY + HOUR, unmeasured_ms=5 * HOUR)},
        ),
        component("base", BASE, special={40: Figure(window_ms=DAY, excluded_ms=2 * HOUR)}),
        component("files", FILES, watched=38, n=2),
    ]


def all_up() -> Site:
    keys = (
        PublicKey("3f" * 32, "", NOW, None),
        PublicKey("a0" * 32, "", NOW - 90 * DAY, NOW),
        PublicKey("7c" * 32, "", None, NOW),
    )
    return msgspec.structs.replace(site(usual(), changes=OLD_CHANGES), keys=keys)


def one_down() -> Site:
    """The API is down; staff write about it."""
    every = usual()
    since, causes = NOW - 25 * MINUTE, (FailureCause.REFUSED, FailureCause.TIMEOUT)
    outage = ComponentOutage("k2", "api", since, None, 24 * MINUTE, causes)
    every[1] = msgspec.structs.replace(
        every[1],
        status=UptimeStatus.DOWN,
        since=since,
        outages=(outage,),
        days=days(
            {
                61: Figure(window_ms=DAY, down_ms=5 * HOUR),
                0: Figure(18 * HOUR + 30 * MINUTE, 0, 0, 24 * MINUTE),
            }
        ),
        months=months({0: Figure(window_ms=27 * DAY + 18 * HOUR, down_ms=24 * MINUTE)}),
    )
    down = turned("b1", "api", since, DOWN, UP, *causes)
    return site(every, changes=(*OLD_CHANGES, down), incidents=(OUTAGE, PAST_INCIDENT))


OUTAGE = Incident(
    "i-2",
    same("The API refuses connections"),
    "major",
    ("api",),
    NOW - 20 * MINUTE,
    None,
    (
        Update(
            "u3",
            NOW - 6 * MINUTE,
            "identified",
            same("We have found the cause: a wrong firewall rule. We are correcting it."),
        ),
        Update(
            "u2",
            NOW - 20 * MINUTE,
            "investigating",
            same(
                "Since 18:05 the API has not accepted connections. The web application is not affected.\n\n"
                "We are looking for the cause and will write here again within 30 minutes."
            ),
        ),
    ),
)
PAST_INCIDENT = Incident(
    "i-1",
    same("Web application did not answer"),
    "critical",
    ("web",),
    _FAILED + 5 * MINUTE,
    _FAILED + HOUR,
    (
        Update("u1", _FAILED + HOUR, "resolved", same("It is repaired.")),
        Update("u0", _FAILED + 5 * MINUTE, "investigating", same("We are looking into it.")),
    ),
)


def post_mortem() -> Site:
    """A past incident has a post-mortem, and everything in it was edited."""
    text = (
        "# What happened\n\nA **certificate** expired, see [our notes](https://fjord.example/notes).\n\n"
        "## Timeline\n\n| time | event |\n| -: | - |\n| 14:05 | `renew` failed |\n\n# What we change\n\n"
        f"1. Renew earlier\n   - by a month\n2. Alert\n\n> We are sorry.\n\n```\n{'error' * 30}\n```"
    )
    updates = tuple(msgspec.structs.replace(update, edited_at=NOW) for update in PAST_INCIDENT.updates)
    written = PostMortem(same(text), NOW - DAY, NOW)
    incident = msgspec.structs.replace(PAST_INCIDENT, edited_at=NOW, updates=updates, post_mortem=written)
    return msgspec.structs.replace(all_up(), incidents=(incident,))


def unmeasured() -> Site:
    """One component cannot be measured."""
    every = usual()
    every[2] = msgspec.structs.replace(
        every[2],
        status=UptimeStatus.UNMEASURED,
        since=NOW - 3 * HOUR,
        days=days(
            {
                0: Figure(window_ms=18 * HOUR + 30 * MINUTE, unmeasured_ms=3 * HOUR),
                33: Figure(window_ms=DAY, unmeasured_ms=DAY),
                34: Figure(window_ms=DAY, unmeasured_ms=DAY),
                35: Figure(window_ms=DAY, unmeasured_ms=9 * HOUR, down_ms=4 * HOUR),
            }
        ),
        months=months({1: Figure(window_ms=31 * DAY, unmeasured_ms=2 * DAY + 9 * HOUR, down_ms=4 * HOUR)}),
    )
    seen = turned("c1", "mail", NOW - 3 * HOUR, UNMEASURED, confirmed_after=0)
    return site(every, changes=(*OLD_CHANGES, seen))


def silent() -> Site:
    """No report for hours."""
    every = [
        msgspec.structs.replace(one, status=UptimeStatus.SILENT, since=NOW - 5 * HOUR, as_of=NOW - 5 * HOUR)
        for one in usual()
    ]
    return site(every, changes=OLD_CHANGES, silent=True, last_report_at=NOW - 5 * HOUR)


def maintenance() -> Site:
    """One maintenance runs, another is announced, one is done and one was cancelled."""
    every = usual()
    every[3] = msgspec.structs.replace(every[3], maintenance_now=True)

    def window(
        id: str, components: tuple[str, ...], starts_at: int, length: int, phase: Phase, excluded: bool = True
    ) -> MaintenanceWindow:
        announced_at = min(starts_at, NOW) - 6 * DAY
        return MaintenanceWindow(id, components, starts_at, starts_at + length, announced_at, phase, excluded)

    works = (
        window("m4", ("web", "api"), NOW + 4 * DAY, 2 * HOUR, Phase.ANNOUNCED),
        window("m3", ("base",), NOW - 30 * MINUTE, 2 * HOUR, Phase.RUNNING),
        window("m2", ("mail",), NOW - 5 * DAY, 0, Phase.CANCELLED),
        window("m1", ("base",), NOW - 40 * DAY, 2 * HOUR, Phase.DONE, excluded=False),
    )
    return site(every, changes=OLD_CHANGES, maintenance=works)


def corrected() -> Site:
    """A person has corrected the past: an outage that was none, and one that nobody had seen."""
    every = usual()
    day = Day(TODAY, Figure(window_ms=DAY, down_ms=3 * HOUR), corrected=True)
    start, end = NOW - 12 * DAY, NOW - 12 * DAY + 3 * HOUR
    outage = ComponentOutage("k3", "web", start, end, 3 * HOUR, (), corrected=True)
    every[0] = msgspec.structs.replace(
        every[0],
        days=days({12: day, 19: Day(TODAY, WHOLE_DAY_UP, corrected=True)}),
        months=months({0: Figure(window_ms=27 * DAY + 18 * HOUR, down_ms=4 * HOUR)}, corrected=(0,)),
        outages=(outage,),
    )
    stated = (
        turned("d1", "web", start, DOWN, confirmed_after=DAY, corrected=True),
        turned("d2", "web", end, UP, DOWN, confirmed_after=DAY, corrected=True),
    )
    return site(every, changes=(*OLD_CHANGES[2:], *stated))


def nothing() -> Site:
    """Nothing is published yet."""
    return site([], (Group("app", same(""), ()),), last_report_at=None, silent=True)


HOSTILE = (
    "<script>alert(1)</script>",
    '"><img src=x onerror=alert(1)>',
    "\u202egnp.exe\u202c\u2066\u2069\u2069 نظام الدفع",
    "חשבוניות — חיוב",
    "A" * 10_000,
    "word " * 2_000,
    "\x00\x07\x1b[31m\ufffe\U0001ffff null & <b>bold</b>",
    "{{ 7 * 7 }} {% raw %} ${x} ]]> <!-- -->",
    "🏔️👩‍👩‍👧‍👦 Z̸̢͚̃a̷l̵g̶o̷",
    "",
)


def hostile() -> Site:
    """Names and texts that try to break out."""
    every = [component(f"h{index}", same(name)) for index, name in enumerate(HOSTILE)]
    text = same("\n\n".join(HOSTILE))
    incidents = tuple(
        Incident(
            f"x{index}",
            same(name),
            "minor",
            tuple(one.id for one in every),
            NOW - HOUR,
            None,
            (Update(f"y{index}", NOW - HOUR + index, "monitoring", text),),
        )
        for index, name in enumerate(HOSTILE)
    )
    work = MaintenanceWindow(
        "m1", tuple(one.id for one in every), NOW + DAY, NOW + 2 * DAY, NOW - DAY, Phase.ANNOUNCED, False
    )
    changes = tuple(
        turned(f"z{index}", one.id, NOW - HOUR - index, DOWN, UP, FailureCause.OTHER, confirmed_after=index)
        for index, one in enumerate(every)
    )
    groups = (Group("g", same(HOSTILE[2]), tuple(one.id for one in every)),)
    return site(
        every,
        groups,
        product=HOSTILE[0],
        vendor=HOSTILE[2],
        incidents=incidents,
        maintenance=(work,),
        changes=changes,
    )


def many(n: int = 50, groups: int = 5, seed: int = 1, rough: float = 0.05) -> Site:
    """`n` components in groups; `rough` is the share of days that were not plainly up."""
    chance = Random(seed)
    every = []
    changes = []
    for index in range(n):
        special: dict[int, Day | Figure] = {}
        for ago in range(1, 90):
            if chance.random() < rough:
                special[ago] = Figure(
                    window_ms=DAY,
                    down_ms=chance.randrange(1, 5 * HOUR),
                    unmeasured_ms=chance.choice((0, chance.randrange(1, 6 * HOUR))),
                )
        status = DOWN if index % (n // 3) == 3 else UNMEASURED if index % (n // 2) == 9 else UP
        every.append(component(f"c{index}", same(f"Service {index:03d}"), status, special=special))
        changes.append(turned(f"q{index}", f"c{index}", NOW - index * 37 * MINUTE, UP, DOWN))
    made = tuple(
        Group(
            f"g{number}",
            same(f"Region {number:02d}"),
            tuple(f"c{index}" for index in range(number, n, groups)),
        )
        for number in range(groups)
    )
    return site(every, made, changes=tuple(changes))


HOSTILE_PLAN = "../<b>Gold</b> & Co"


def with_sla() -> Site:
    """An earlier, the current and a coming version, and a plan."""
    support = msgspec.structs.replace(BUILT_IN_SUPPORT, holidays=(date(2026, 12, 25),))
    terms = msgspec.structs.replace(BUILT_IN, support=support, plans={HOSTILE_PLAN: Plan(quota=None)})
    versions = [
        TermsVersion("2025", date(2025, 1, 1), BUILT_IN, 1),
        TermsVersion("<script>alert(1)</script>", date(2026, 6, 1), terms, 2),
        TermsVersion("x" * 200, date(2027, 1, 1), msgspec.structs.replace(terms, outage=None), 3),
    ]
    return msgspec.structs.replace(site(usual()[:1]), sla=public_terms(versions, [HOSTILE_PLAN]))


ALL = {
    "all-up": all_up,
    "one-down": one_down,
    "post-mortem": post_mortem,
    "unmeasured": unmeasured,
    "silent": silent,
    "maintenance": maintenance,
    "corrected": corrected,
    "nothing": nothing,
    "hostile": hostile,
    "many": many,
    "sla": with_sla,
}
