"""What `garant up` runs, for the demonstration and for probes of one's own."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from cli.local.demo.command import TARGET
from cli.local.demo.settings import DemoSettings
from cli.local.empty.installation import check_home, is_marked_empty
from cli.local.programs import ProbesInvalid, garant_programs
from cli.local.settings import LocalSettings
from cli.local.supervisor import Program
from services.probe.configuration.agents_file import load as load_probes
from services.status.page.content.config import load
from tests.kit.garant_up import garant_in

PROBES = """
locations: [here]
allow: [loopback]
targets:
  - target: inner-name-1
    name: "Boutique: <b>à côté</b>"
    host: 127.0.0.1
    checks: [{kind: tcp, port: 1}]
"""


def status(home: Path, **settings: object) -> Program:
    programs = garant_programs(home, LocalSettings(**settings), DemoSettings(), own_mail=False)
    return next(program for program in programs if program.name == "status")


def test_the_status_page_shows_the_demonstration(
    tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    program = status(tmp_path, status_port=20_001, status_api_port=20_002)
    assert program.env["GARANT_STATUS_PUBLIC_URL"] == "http://127.0.0.1:20001"
    assert program.ready_url == "http://127.0.0.1:20002/ready"
    assert "GARANT_STATUS_CONFIG" not in program.env
    assert load(None).targets == {TARGET}
    clean_environment.setenv("GARANT_STATUS_PUBLIC_URL", "https://status.example")
    assert "GARANT_STATUS_PUBLIC_URL" not in status(tmp_path).env


def test_with_other_probes_it_shows_no_target_that_nobody_chose(
    tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    probes = tmp_path / "agent.yaml"
    probes.write_text(PROBES)
    assert load(Path(status(tmp_path, probes=probes).env["GARANT_STATUS_CONFIG"])).components == ()

    clean_environment.setenv("GARANT_STATUS_CONFIG", "mine.yaml")
    assert "GARANT_STATUS_CONFIG" not in status(tmp_path, probes=probes).env


@pytest.mark.parametrize("was_public", [True, False])
def test_a_generated_page_keeps_its_components_if_it_was_public_and_gains_none(
    tmp_path: Path, clean_environment: pytest.MonkeyPatch, was_public: bool
) -> None:
    probes = tmp_path / "agent.yaml"
    probes.write_text(PROBES)
    group = "{id: all, components: [{id: c1, name: Shop, targets: [shop]}]}"
    (tmp_path / "status-page.yaml").write_text(f"{{vendor: Garant, product: Garant, groups: [{group}]}}")
    (tmp_path / "status.yaml").write_text("{vendor: Mine, product: Mine, groups: [{id: mine}]}")
    clean_environment.setenv("GARANT_STATUS_CONFIG", "" if was_public else "mine.yaml")
    status(tmp_path, probes=probes)
    clean_environment.delenv("GARANT_STATUS_CONFIG")
    page = load(Path(status(tmp_path, probes=probes).env["GARANT_STATUS_CONFIG"]))
    assert [(one.id, one.targets) for one in page.components] == [("c1", ("shop",))] * was_public
    assert "Mine" in (tmp_path / ("status.yaml.unused" if was_public else "status.yaml")).read_text()


def test_mistakes_in_a_probe_configuration_are_an_error_before_the_start(tmp_path: Path) -> None:
    probes = tmp_path / "agent.yaml"
    probes.write_text("locations: []\n")
    with pytest.raises(ProbesInvalid, match=r"agent\.yaml cannot be used"):
        status(tmp_path, probes=probes)


def programs_of(home: Path, *, own_mail: bool, empty: bool = False, **settings: object) -> dict[str, Program]:
    found = garant_programs(home, LocalSettings(**settings), DemoSettings(), own_mail=own_mail, empty=empty)
    return {program.name: program for program in found}


def test_nothing_of_the_demonstration_reaches_an_empty_installation(
    tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    programs = programs_of(tmp_path, own_mail=False, empty=True)
    assert list(programs) == ["sla", "billing", "support", "status", "console", "portal", "receiver", "probe"]
    billing = {name.removeprefix("GARANT_BILLING_") for name in programs["billing"].env}
    assert billing == {"SUPPORT_URL", "STATUS_URL", "EMAIL_INVOICES"}
    assert set(programs["support"].env) == {"GARANT_SUPPORT_CONSOLE_URL"}
    assert programs["console"].env["GARANT_CONSOLE_LOCAL_STAFF"]
    page = load(Path(programs["status"].env["GARANT_STATUS_CONFIG"]))
    assert ([group.id for group in page.groups], page.components) == (["services"], ())
    probes = load_probes(tmp_path / "probes.yaml")
    assert (probes.locations, probes.targets, probes.references.endpoints) == (("local",), (), ())
    check_home(tmp_path)
    clean_environment.setenv("GARANT_SUPPORT_ADDRESS", "support@vendor.example")
    clean_environment.setenv("GARANT_SUPPORT_SMTP_HOST", "127.0.0.1")
    assert (
        "GARANT_BILLING_EMAIL_INVOICES"
        not in programs_of(tmp_path, own_mail=False, empty=True)["billing"].env
    )


def test_emails_lead_to_the_portal_unless_real_customers_would_be_sent_to_this_machine(
    tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    def addresses(**settings: Any) -> set[str | None]:
        programs = programs_of(tmp_path, portal_port=20_003, **settings)
        return {
            programs[name].env.get(f"GARANT_{name.upper()}_PORTAL_URL") for name in ("support", "console")
        }

    assert addresses(own_mail=True) == {"http://127.0.0.1:20003"}
    assert addresses(own_mail=False) == {None}
    assert addresses(own_mail=False, portal_public_url="https://my.example/") == {"https://my.example"}


@pytest.mark.parametrize(
    ("page", "receiver"),
    [
        ("", "http://127.0.0.1:20004/receiver"),
        ("http://localhost:28087", "http://127.0.0.1:20004/receiver"),
        ("https://status.example/", "https://status.example/receiver"),
    ],
)
def test_the_receiver_shares_the_name_of_a_status_page_behind_a_proxy(
    tmp_path: Path, clean_environment: pytest.MonkeyPatch, page: str, receiver: str
) -> None:
    clean_environment.setenv("GARANT_STATUS_PUBLIC_URL", page)
    env = status(tmp_path, receiver_port=20_004).env
    assert env["GARANT_STATUS_RECEIVER_URL"] == receiver
    assert "receiver=http://127.0.0.1:20004" in env["GARANT_STATUS_ALSO_WATCH"].split(",")


def test_its_files_stay_as_somebody_edited_them(
    tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    programs_of(tmp_path, own_mail=False, empty=True)
    (tmp_path / "probes.yaml").write_text("locations: [bern]\n")
    assert programs_of(tmp_path, own_mail=False, empty=True)["probe"].command[-2:] == ("--location", "bern")


@pytest.mark.slow
def test_a_home_with_the_demonstration_cannot_become_empty(
    tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    programs_of(tmp_path, own_mail=True)
    assert "GARANT_HOME=" in garant_in({"GARANT_HOME": str(tmp_path)})("up", "--empty", status=1)
    assert not is_marked_empty(tmp_path)


def test_probes_without_targets_have_a_status_page(
    tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    probes = tmp_path / "agent.yaml"
    probes.write_text("locations: [zurich]\nallow: [loopback]\n")
    page = load(Path(status(tmp_path, probes=probes).env["GARANT_STATUS_CONFIG"]))
    assert (len(page.groups), page.components) == (1, ())


def test_the_low_limit_and_the_seller_are_for_made_up_customers_only(
    tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    limit, seller = "GARANT_BILLING_CREDIT_LIMIT_PER_ACCOUNT_DAY", "GARANT_BILLING_SELLER_FILE"
    probes = tmp_path / "agent.yaml"
    probes.write_text(PROBES)

    def made_up(*, own_mail: bool = True, **settings: object) -> set[str]:
        return {limit, seller} & set(programs_of(tmp_path, own_mail=own_mail, **settings)["billing"].env)

    assert made_up() == {limit, seller}
    assert made_up(probes=probes) == made_up(own_mail=False) == set()
    clean_environment.setenv("GARANT_KAFKA_BOOTSTRAP", "127.0.0.1:1")
    assert made_up() == {seller}
    clean_environment.setenv("GARANT_DEMO_HISTORY", "off")
    assert made_up() == set()
