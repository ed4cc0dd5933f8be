"""What may import what: projections are pure, no service imports another, there are no cycles, and each
thing has the one owner that docs/explanation/architecture.md names."""

from __future__ import annotations

import ast
import re
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from functools import cache
from graphlib import CycleError, TopologicalSorter
from typing import NamedTuple

import pytest

from garant.choices import LANGUAGES
from shared.kafka.permissions import ACCESS
from shared.topics import TOPICS
from tests.kit.source_files import PACKAGES, ROOT, Source, module, read_product, read_source, sources

pytestmark = pytest.mark.slow  # `make check` runs these, too

PROJECTIONS = "services/sla/projections"
PURE_SHARED = (
    *("garant/events", "garant/choices.py", "garant/decoding.py", "garant/errors.py", "garant/money.py"),
    *("garant/terms.py", "garant/time.py", "garant/unicode14.py", "shared/calendar.py"),
    *(f"shared/terms/{name}.py" for name in ("credit_periods", "plans", "rules", "versions")),
    "shared/terms/successors.py",
)
"""What a projection may use of `garant` and `shared`: values and their bytes."""
IMPURE = {
    *("asyncio", "concurrent", "io", "logging", "multiprocessing", "os", "pathlib", "random", "secrets"),
    *("select", "signal", "socket", "subprocess", "tempfile", "threading", "time", "uuid"),
}
"""Standard modules that bring in a clock, randomness, the environment or other programs."""


def imported(path: str) -> set[str]:
    """Every module that a file imports, also inside functions. `from a import b` counts as a.b, and as a."""
    source = read_source(path)
    return {name for _, name in source.imports} | {node.module for node in source.nodes(ast.ImportFrom)}


PURE = sources(PROJECTIONS, *PURE_SHARED)
PURE_MODULES = {module(path) for path in PURE} | {"garant", "shared"}


@pytest.mark.parametrize("path", PURE)
def test_projections_import_only_the_standard_library_msgspec_and_each_other(path: str) -> None:
    """No broker, clock, randomness or environment: the same events always lead to the same bytes."""
    for name in imported(path):
        top = name.partition(".")[0]
        if top in PACKAGES:
            assert {name, name.rpartition(".")[0]} & PURE_MODULES, f"{path} imports {name}, which is not pure"
        else:
            assert top in sys.stdlib_module_names | {"msgspec"}, f"{path} imports {name}"
            assert top not in IMPURE, f"{path} imports {name}"


BILLING_PURE = [
    f"services/billing/{name}.py"
    for name in (
        "credits/balances",
        "credits/limits",
        "credits/purposes",
        "invoices/draft",
        "subscriptions/state",
        "customers/vat",
        "credits/write_offs/amounts",
    )
]


@pytest.mark.parametrize("path", BILLING_PURE)
def test_what_billing_computes_needs_no_clock_and_no_database(path: str) -> None:
    allowed = PURE_MODULES | set(map(module, BILLING_PURE))
    for name in imported(path):
        top = name.partition(".")[0]
        if top in PACKAGES:
            assert {name, name.rpartition(".")[0]} & allowed, f"{path} imports {name}"
        else:
            assert top in sys.stdlib_module_names - IMPURE | {"msgspec"}, f"{path} imports {name}"


LAYERS = {
    "garant": (
        *("unicode14", "errors", "choices", "decoding", "money", "time", "text", "email_address", "home"),
        *("terms", "events", "client", "replay"),
    ),
    "shared": (
        *("clock", "calendar", "topics", "locales", "settings", "security", "user_input"),
        *("runtime", "tracing", "conditions", "web", "kafka", "database", "service", "profile", "terms"),
        *(
            "targets",
            "locations",
            "figures",
            "alerts",
            "activity",
            "previews",
            "imports",
            "requests",
            "restore",
            "pages",
        ),
    ),
    "services/billing": (
        *("tables", "migrations", "metrics", "runtime"),
        *("customers", "subscriptions", "credits", "invoices", "transfers", "open_items"),
        "settings",  # it builds the rules, limits and choices of the subjects below
        *("imports", "restore", "stripe_sync", "statements"),
    ),
    "services/probe": (
        "metrics",
        "schedule",
        "checks",
        "configuration",
        "prometheus",
        "results",
        "remote",
        "receiver",
    ),
    "services/support": (
        *("tables", "migrations", "metrics"),
        ...,  # mail and the settings, which describe its servers
        *("installation", "people", "tickets", "notifications"),
        *("restore_watch", "backdate", "gauges", "conditions", "consumer"),
    ),
    "services/support/mail": ("servers", "templates", "spool", "writing", "reading", "imap", "sending"),
    "services/support/installation": ("profile", "backups", "setup", "rejections"),
    "services/support/people": ("sign_in", "staff", "contacts"),
    "services/support/tickets": ("subscriptions", ..., "help_desks", "inbox"),
    "services/status": (
        *("tables", "migrations", "metrics", "settings", "runtime", "page", "registry", "impact", "alerts"),
    ),
    "services/status/page": (
        "server",
        "content",
        "history",
        "incidents",
        "rendering",
        "subscribers",
        "signing_keys",
    ),
    "services/status/registry": (
        "terms",
        "maintenance",
        "targets",
        "corrections",
        "outage_import",
        "locations",
        "unconfirmed",
    ),
    "services/status/alerts": (..., "conditions"),
    "services/audit": (
        "replay",
        "figures",
        "budgets",
        "reports",
        "previews",
        "what_if",
        "evidence",
        "explanations",
        "verdicts",
        "events",
        "changes",
    ),
    "services/console": (
        "people",
        "settings",
        "access",
        "invoicing_words",
        "rendering",
        "lookups",
        "staff",
        "screens",
    ),
    "cli": (
        *("lazy_group", "terminal", "local", "outages", "archive", "audit"),
        *("format1", "backup", "server", "platform", "commands"),
    ),
    "services/sla": ("projections", "runtime", "late_facts", "checkpoints"),
    PROJECTIONS: ("rules_version", "states", "measures", "promises", "engine"),
}
"""The folders and files of each package, lowest first. Above them all are the package's other files and its
entry points: a service's routes (`api.py` or `api/`), a group's `wiring.py`, and the modules of `cli` that
define commands. `...` gives the other files and folders a lower place."""
ROUTES_IN_LAYERS = ("services/audit", "services/console", "services/status")
"""These services also have routes outside `api.py`. Such routes may import only downward, like any module."""


@cache
def list_command_modules() -> set[str]:
    return {
        module(one.path)
        for one in map(read_source, sources("cli"))
        for call in one.nodes(ast.Call)
        if one.full_name(call.func) in ("click.command", "click.group", "click.Group")
    }


def layer_of(package: str, name: str) -> int:
    """The place in `package` of a module, or of a name in it."""
    layers, parts = LAYERS[package], name.split(".")[package.count("/") + 1 :]
    is_route = package.startswith("services/") and "api" in parts
    is_entry = (
        is_route
        or "wiring" in parts
        or parts[:1] == ["app"]
        or not list_command_modules().isdisjoint((name, name.rpartition(".")[0]))
    )
    place = parts[0] if parts and parts[0] in layers else ...
    return layers.index(place) if place in layers and not is_entry else len(layers)


def find_layer_violations(package: str, source: Source) -> Iterator[str]:
    folder, *below = source.path.removeprefix(f"{package}/").split("/")
    if below and {folder, ...}.isdisjoint(LAYERS[package]):
        yield f"{source.path}: give {folder} its place in LAYERS"
    layer = layer_of(package, module(source.path))
    for _, name in source.imports:
        if name.startswith(f"{module(package)}.") and layer_of(package, name) > layer:
            yield f"{source.path} imports {name}, which is above it"
    if (
        package.startswith("services/")
        and not package.startswith(ROUTES_IN_LAYERS)
        and "fastapi.APIRouter" in source.names
        and layer < len(LAYERS[package])
    ):
        yield f"{source.path} has routes; move them to api.py"


@pytest.mark.parametrize("package", LAYERS)
def test_imports_run_only_downward(package: str) -> None:
    assert set(LAYERS[package]) - {...} <= {path.stem for path in (ROOT / package).iterdir()}
    files = map(read_source, sources(package))
    assert [found for one in files for found in find_layer_violations(package, one)] == []


def test_the_two_projections_know_nothing_of_each_other() -> None:
    states = f"{module(PROJECTIONS)}.states."
    others = set(sources(PROJECTIONS)) - set(sources(f"{PROJECTIONS}/states"))
    assert [path for path in others if any(name.startswith(states) for name in imported(path))] == []


def test_no_folder_has_more_than_25_modules() -> None:
    """More than that cannot be taken in at a glance: give a subject a folder of its own."""
    sizes = Counter(path.rpartition("/")[0] for path in sources(*PACKAGES) if "/migrations/" not in path)
    assert {folder for folder, size in sizes.items() if size > 25} == {"cli/commands"}


@pytest.mark.parametrize(
    ("path", "text", "is_allowed"),
    [
        ("invoices/store.py", "from services.billing.credits import ledger", True),
        ("credits/api.py", "from services.billing.invoices import store", True),
        ("credits/api/review.py", "from services.billing.invoices import store", True),
        ("credits/ledger.py", "from services.billing.invoices import store", False),
        ("credits/ledger.py", "def f():\n from services.billing import invoices", False),
        ("credits/ledger.py", "from services.billing.customers import api", False),
        ("statements/pdf.py", "import services.billing.overview", False),
        ("tables.py", "from services.billing.customers import vat", False),
        ("credits/ledger.py", "from fastapi import APIRouter", False),
        ("unknown/store.py", "", False),
    ],
)
def test_the_layers_catch_offenders_and_unknown_folders(path: str, text: str, is_allowed: bool) -> None:
    source = Source(f"services/billing/{path}", text)
    assert any(find_layer_violations("services/billing", source)) != is_allowed


@pytest.mark.parametrize(
    ("path", "text", "is_allowed"),
    [
        ("archive/command.py", "from cli.format1 import locations", True),
        ("archive/storage.py", "from cli.format1 import locations", False),
        ("backup/restore.py", "from cli.archive.storage import Storage", True),
        ("backup/restore.py", "from cli.archive.command import archive", False),
    ],
)
def test_commands_are_above_all_operations(path: str, text: str, is_allowed: bool) -> None:
    assert any(find_layer_violations("cli", Source(f"cli/{path}", text))) != is_allowed


MAY_IMPORT = {
    "services.status": (f"{module(PROJECTIONS)}.", "services.audit."),
    "services.audit": ("services.sla.",),
}


@pytest.mark.parametrize("path", sources("services"))
def test_no_service_imports_another_one_or_the_command_line(path: str) -> None:
    """There are two exceptions. The status page uses the pure projections, so that its figures are those of
    the credits (ADR 0015). `services/audit` reads what the SLA service stores, and runs in status's
    process."""
    own = ".".join(path.split("/")[:2])
    for name in imported(path):
        if f"{name}.".startswith(MAY_IMPORT.get(own, ())):
            continue
        is_other_service = name.startswith("services.") and ".".join(name.split(".")[:2]) != own
        assert not is_other_service, f"{path} imports {name}"
        assert name.partition(".")[0] not in ("cli", "tests", "bench"), f"{path} imports {name}"


def find_imports(paths: Iterable[str], *packages: str) -> list[str]:
    return [f"{path}: {name}" for path in paths for name in imported(path) if name.split(".")[0] in packages]


def test_shared_modules_import_no_service() -> None:
    assert find_imports(sources("shared"), "services", "cli", "tests", "bench") == []


def test_what_other_programs_import_needs_no_other_package_of_ours_and_no_server() -> None:
    paths = set(sources("garant")) - {"garant/__main__.py"}
    assert find_imports(paths, "shared", "services", "cli", "tests", "bench") == []
    assert find_imports(paths, "fastapi", "starlette", "sqlalchemy", "aiokafka", "kafka", "faststream") == []


@pytest.mark.parametrize("path", sources(*PACKAGES))
def test_topics_are_named_in_the_registry_only(path: str) -> None:
    """A topic that is named by hand lacks the prefix of the installation."""
    if path == "shared/topics.py":
        return
    texts = {node.value for node in read_source(path).nodes(ast.Constant)}
    assert not texts & {topic.name for topic in TOPICS}, f"{path} names a topic; take it from shared.topics"


def find_cycle(files: Iterable[Source]) -> list[str]:
    """Modules that import one another, each the next; empty where there are none."""
    by_module = {module(one.path): one for one in files}
    graph = {
        importer: {name if name in by_module else name.rpartition(".")[0] for _, name in source.imports}
        for importer, source in by_module.items()
    }
    try:
        TopologicalSorter(graph).prepare()
    except CycleError as error:
        return error.args[1][::-1]
    return []


def test_no_modules_import_one_another() -> None:
    assert find_cycle(read_product()) == []


@pytest.mark.parametrize(
    "text", ["import p.a", "def f():\n from p import a", "if TYPE_CHECKING:\n from p.a import A"]
)
def test_a_cycle_is_found_wherever_its_import_stands(text: str) -> None:
    chain = [Source("p/a.py", "from p.b import B"), Source("p/b/__init__.py", "import p.c")]
    assert find_cycle([*chain, Source("p/c.py", "")]) == []
    assert set(find_cycle([*chain, Source("p/c.py", text)])) == {"p.a", "p.b", "p.c"}


Finder = Callable[[Source], Iterable[str]]


class Rule(NamedTuple):
    """Of the files whose paths begin with `within`, only the `owners` may have what `find` finds. Each of the
    `offenders` is code that it must find."""

    find: Finder
    owners: tuple[str, ...]
    offenders: tuple[str, ...]
    within: str = ""

    def check(self, files: Iterable[Source]) -> list[str]:
        bound = (
            one for one in files if one.path.startswith(self.within) and not one.path.startswith(self.owners)
        )
        return sorted({f"{one.path}: {found}" for one in bound for found in self.find(one)})


def uses(*patterns: str) -> Finder:
    """Finds those of `Source.names` that match a pattern, or belong to something that does."""
    pattern = re.compile(rf"({'|'.join(patterns)})(\.|$)")
    return lambda source: filter(pattern.match, source.names)


PROMISE_FIELDS = {
    *("target_percent", "below_percent", "percent_of_fee", "hours_of_fee", "chf_per_hour", "at_risk_percent"),
    *("notice_hours", "longer_than_hours", "close_after_hours", "min_outage_minutes", "step_minutes"),
    *("within_days", "business_day_minutes"),
}


def find_calculations(source: Source) -> Iterator[str]:
    """Arithmetic and comparisons with the numbers of a promise, and choices between month and quarter."""
    for node in source.nodes(ast.BinOp, ast.Compare):
        operator = node.op if isinstance(node, ast.BinOp) else node.ops[0]
        if (
            not isinstance(operator, ast.BitOr | ast.Is | ast.IsNot)
            and any(isinstance(one, ast.Attribute) and one.attr in PROMISE_FIELDS for one in ast.walk(node))
        ) or (isinstance(operator, ast.Sub) and getattr(node.left, "attr", "") == "window_ms"):
            yield ast.unparse(node)
    if "shared.calendar.quarter_of" in source.names:
        calls = map(ast.unparse, source.nodes(ast.Call))
        yield from (text for text in calls if re.search(r"(\.|terms_)on\(.*quarter_of\(", text))


def find_untyped_readers(source: Source) -> Iterator[str]:
    for node in source.nodes(ast.arg):
        if node.arg in ("consumer", "reader", "record", "records") and re.search(
            r": (list\[|Sequence\[)?Any\b", text := ast.unparse(node)
        ):
            yield text


def find_parsed_fields(source: Source) -> Iterator[str]:
    """A form's text that goes straight to a parser of machine formats, and options that click reads so."""
    parsers = ("int", "float", "Decimal", "fromisoformat", "parse_amount")
    for node in source.nodes(ast.Call):
        if getattr(node.func, "id", getattr(node.func, "attr", "")) in parsers and re.search(
            r"\bform\.(text|line|values)\b", text := ast.unparse(node)
        ):
            yield text
    for node in source.nodes(ast.keyword):
        if node.arg == "type" and ast.unparse(node.value) in ("float", "Decimal"):
            yield ast.unparse(node)


LANGUAGE_LIST = re.compile(rf"(\b({'|'.join(LANGUAGES)})\b\W+){{2}}({'|'.join(LANGUAGES)})\b")


def find_language_lists(source: Source) -> Iterator[str]:
    """Collections, keys, keywords and texts that name three or more of the languages."""
    for node in source.nodes(ast.Tuple, ast.List, ast.Set, ast.Dict, ast.Call):
        parts = [getattr(one, "arg", getattr(one, "value", None)) for one in ast.iter_child_nodes(node)]
        if sum(language in parts for language in LANGUAGES) >= 3:
            yield ast.unparse(node)[:100]
    for node in source.nodes(ast.Constant):
        if isinstance(node.value, str) and LANGUAGE_LIST.search(node.value):
            yield node.value[:100]


def find_own_queue_runners(source: Source) -> Iterator[str]:
    """Tests of whether a `next_attempt_at` has come, and endless loops in a file that uses that column."""
    if any(name.endswith(".next_attempt_at") for name in source.names):
        for text in map(ast.unparse, source.nodes(ast.Compare)):
            if re.search(r"\.next_attempt_at <|>=? [\w.]+\.next_attempt_at", text):
                yield text
        yield from ("while True" for node in source.nodes(ast.While) if isinstance(node.test, ast.Constant))


RULES = {
    "figures come from the SLA projection or shared.terms.rules": Rule(
        find_calculations,
        (
            *("services/sla/", "services/audit/", "shared/terms/rules.py", "garant/terms.py"),
            "shared/terms/wording/",  # it only converts units
            # Checks of a draft, which judge no customer's month.
            *("shared/terms/drafts/traps.py", "shared/terms/drafts/example_credits.py"),
            "shared/terms/drafts/contradictions.py",
        ),
        (
            "allowed = ms * (100 - uptime.target_percent) / 100",
            "measured = month.window_ms - month.excluded_ms",
            "from shared.calendar import quarter_of\nterms.on(quarter_of(day)).uptime.period == 'quarter'",
        ),
    ),
    "only publish_terms puts terms in force": Rule(
        lambda source: (
            ast.unparse(node)
            for node in source.nodes(ast.Call)
            if (node.args or node.keywords)
            and re.search(r"\.Terms(Versions?|Rejected)$", source.full_name(node.func) or "")
        ),
        ("services/sla/", "services/audit/", "shared/terms/versions.py"),
        ("from shared.terms.versions import TermsVersion\nTermsVersion('1', day, terms, 1)",),
    ),
    "records are fetched by TopicReader": Rule(
        uses(r"\.(getmany|getone|get_one)", r"(aio)?kafka\.protocol\.fetch"),
        ("shared/kafka/topic_reader.py", "shared/kafka/idle_fetches.py"),
        ("await consumer.getmany()", "await subscriber.get_one()"),
    ),
    "consumers are opened by shared.kafka.topic_reader, or only to look up offsets": Rule(
        lambda source: (
            ast.unparse(node.func)
            for node in source.nodes(ast.Call)
            if (source.full_name(node.func) or "").endswith("KafkaConsumer")
            or getattr(node.func, "attr", "") == "subscriber"
        ),
        (
            "shared/kafka/topic_reader.py",
            "shared/kafka/subscribe.py",
            "shared/kafka/blocking_reader.py",
            "shared/kafka/open_transactions.py",
        ),
        (
            "from aiokafka import AIOKafkaConsumer as C\nC()",
            "import kafka\nkafka.KafkaConsumer()",
            "broker.subscriber(topic)",
        ),
    ),
    "nobody iterates over a consumer": Rule(
        lambda source: (
            ast.unparse(node.iter)
            for node in source.nodes(ast.For, ast.AsyncFor, ast.comprehension)
            if getattr(node.iter, "id", getattr(node.iter, "attr", "")).endswith("consumer")
        ),
        (),
        ("async for record in reader.consumer: pass",),
    ),
    "consumers and their records are typed": Rule(
        find_untyped_readers,
        ("garant/events/codec.py", "shared/topics.py"),  # their records are events of any type
        ("def f(consumer: Any): pass", "def f(records: list[Any]): pass"),
    ),
    "tables, YAML, dates and numbers are read by shared.user_input": Rule(
        uses(
            r"csv\.(reader|DictReader|Sniffer)",
            r"yaml\.(\w*load\w*|compose\w*|parse|scan)",
            "openpyxl",
            "dateutil",
            r".*\.strptime",
            r"babel\.\w+\.parse_\w+",
            r"click\.(DateTime|FLOAT|FloatRange)",
        ),
        ("shared/user_input/",),
        (
            "import csv\ncsv.reader(f)",
            "from yaml import safe_load",
            "datetime.strptime(text, form)",
            "import click\nclick.FloatRange()",
        ),
    ),
    "fields and options are read by shared.user_input": Rule(
        find_parsed_fields, (), ("Decimal(request.form.text('price'))", "click.option('--price', type=float)")
    ),
    "services are called through their contracts": Rule(
        lambda source: (
            ast.unparse(node)
            for node in source.nodes(ast.Call)
            if getattr(node.func, "attr", "") in ("get", "get_all", "get_pages", "post", "put", "delete")
            and re.match(
                r"([\w.]+\.)?_?(billing|support|status|sla|client)\.\w+\(f?['\"][/{]", ast.unparse(node), re.I
            )
        ),
        ("services/billing/transfers/connectors/",),  # they call other people's systems
        ("request.billing.get(f'/invoices/{number}')", "SUPPORT.post('/tickets', body)"),
    ),
    "queues are run by shared.database.queues": Rule(
        find_own_queue_runners,
        ("shared/database/queues.py",),
        (
            "select(jobs).where(jobs.c.next_attempt_at <= now)",
            "select(jobs).where(clock() >= c.next_attempt_at)",
            "while True: send(select(jobs).order_by(jobs.c.next_attempt_at))",
        ),
    ),
    "the languages are listed by Language": Rule(
        find_language_lists,
        (
            "garant/choices.py",
            # tests/shared/locales/test_languages.py checks that these two leave out no language.
            *("shared/user_input/words.py", "cli/commands/settings.py"),
            "services/console/screens/reports/report.py",  # browsers' languages that have a decimal comma
        ),
        (
            "language: Literal['fr', 'de', 'it', 'en']",
            "click.Choice(['de', 'fr', 'it'])",
            "names = {'de': 'Deutsch', 'fr': 'Français', 'en': 'English'}",
            "dict(de=1, fr=2, it=3)",
            "re.compile('/(fr|de|it|en)/')",
        ),
    ),
    "commands open databases only to read": Rule(
        uses(
            r"shared\.database.*\.(open_engine|migrate|apply_migrations|write_transaction"
            r"|insert_\w+|upsert\w*|next_numbers?)",
            r"sqlalchemy.*\.(create_engine|insert|update|delete)",
            r"services\..*tables\.\w+\.(insert|update|delete)",
            r"(sqlite3|psycopg)\.connect",
            r"alembic\.command",
            r".*\.open_stopped_database",
        ),
        ("cli/format1/", "cli/backup/"),  # they fill new databases, before any service has them
        (
            "from shared.database import open_engine",
            "from services.billing.tables import positions\npositions.delete()",
        ),
        within="cli/",
    ),
    "only the demonstration asks services to backdate": Rule(
        uses(r"services\.\w+\.backdate"), ("cli/local/demo/",), ("from services.billing import backdate",)
    ),
    "only commands know format 1": Rule(uses(r"cli\.format1"), ("cli/",), ("from cli import format1",)),
    "the public status page has no Kafka, database, token or staff code": Rule(
        uses(
            r"services\.(?!status\.page\.server\b)\w+",
            "aiokafka|kafka|faststream|sqlalchemy",
            r"shared\.(kafka\w*|database|requests|security\.tokens|web\.api|service\.service_runner)",
            r"garant\.client|shared\.web\.peer_client",
        ),
        (),
        (
            "from services.status.registry.terms.api import terms_routes",
            "from shared.kafka import send_record",
        ),
        within="services/status/page/server/",
    ),
    **{
        f"{folder} has no Kafka and no database": Rule(
            uses(r"aiokafka|kafka|faststream|sqlalchemy", r"shared\.(kafka|database)", r".*\.KafkaSettings"),
            (),
            ("from shared.kafka import service_broker", "from shared.settings import KafkaSettings"),
            within=f"{folder}/",
        )
        for folder in ("services/console", "services/portal", "shared/pages")
    },
}


@pytest.mark.parametrize("rule", RULES.values(), ids=list(RULES))
def test_each_thing_has_one_owner(rule: Rule) -> None:
    product = read_product()
    for place in (rule.within, *rule.owners):
        assert any(one.path.startswith(place) for one in product), f"{place} has moved"
    assert not (found := rule.check(product)), "\n".join(found)


@pytest.mark.parametrize("rule", RULES.values(), ids=list(RULES))
def test_each_rule_catches_its_offenders(rule: Rule) -> None:
    path = f"{rule.within or 'services/billing/'}new.py"
    assert rule.offenders
    assert [text for text in rule.offenders if not rule.check([Source(path, text)])] == []


def test_the_console_and_the_portal_have_no_kafka_user() -> None:
    assert {"console", "portal"}.isdisjoint(ACCESS)
