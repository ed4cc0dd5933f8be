"""A mistake in a setting or a token is one line that says what to change, without any secret."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from pathlib import Path

import pytest
from pydantic import SecretStr
from sqlalchemy import text

import services.billing.settings
import services.sla.settings
import services.status.settings
import services.support.settings
from garant.client.tokens import TokenMissing
from garant.errors import OperatorError
from services.billing.tables import BILLING_DATABASE
from services.billing.transfers.connectors.stripe.settings import StripeSettings
from shared.database import DatabaseUnusable, migrate, open_engine, write_transaction
from shared.security.tokens import caller_token, service_token
from shared.settings import Settings, SettingsInvalid

TOKEN = services.billing.settings.TOKEN
SECRET = "swordfish"  # noqa: S105 - a test's
WRONG_VALUES = (f"{SECRET} é", f"{{{SECRET}", f"[{SECRET}", "-7", "1e999", "nan", "9" * 30, " ")


def find_settings(base: type[Settings] = Settings) -> Iterator[type[Settings]]:
    for kind in base.__subclasses__():
        yield from find_settings(kind)
        if kind.model_config["env_prefix"] and kind.__module__.startswith(("services.", "shared.")):
            yield kind


def find_mistake(kind: type[Settings]) -> str:
    """The message for wrong settings; empty where they are right."""
    try:
        kind()
    except OperatorError as error:
        return str(error)
    return ""


SETTINGS = sorted(find_settings(), key=lambda kind: kind.__name__)


@pytest.mark.slow
@pytest.mark.parametrize("kind", SETTINGS, ids=lambda kind: kind.__name__)
def test_a_wrong_setting_is_a_line_with_its_name_and_without_secrets(
    kind: type[Settings], clean_environment: pytest.MonkeyPatch
) -> None:
    while mistake := find_mistake(kind):  # some have no default
        clean_environment.setenv(mistake.partition(":")[0], "given")
    for name, field in kind.model_fields.items():
        variable = f"{kind.model_config['env_prefix']}{name}".upper()
        for value in WRONG_VALUES:
            with pytest.MonkeyPatch.context() as environment:
                environment.setenv(variable, value)
                message = find_mistake(kind)
            if message:
                assert message.startswith(variable), value
                assert len(message.splitlines()) == 1, message
                assert SECRET not in message or field.annotation is not SecretStr, message


def test_a_setting_without_a_default_must_be_set(clean_environment: pytest.MonkeyPatch) -> None:
    with pytest.raises(SettingsInvalid, match=r"^GARANT_BILLING_STRIPE_KEY: this must be set; see docs"):
        StripeSettings()


def test_a_setting_that_must_be_json_says_so(clean_environment: pytest.MonkeyPatch) -> None:
    clean_environment.setenv("GARANT_SUPPORT_ZAMMAD_ACCOUNTS", "Example Ltd=A-1")
    with pytest.raises(
        SettingsInvalid, match=r"^GARANT_SUPPORT_ZAMMAD_ACCOUNTS: this must be JSON; see docs"
    ):
        services.support.settings.SupportSettings()


@pytest.mark.parametrize(
    "url",
    [
        f"postgresql://me:a@{SECRET}@db.example/x",
        f"postgresql://me:a@{SECRET}:b@db.example/x",
        f"postgresql://me@a:{SECRET}@db.example/x",
        f"postgresql://me/a:{SECRET}@db.example/x",
        f"postgresql://me:{SECRET}@db.example:port/x",
        f"postgresql://me:{SECRET}@db..example/x",
        f"mysql://me:{SECRET}@db.example/x",
        f"sqlite+{SECRET}:///billing.db?x={SECRET}",
        f"me:{SECRET}@db.example/x",
        "sqlite://",
        "sqlite:///:memory:",
    ],
)
def test_a_wrong_database_url_says_how_to_write_it_and_nothing_of_the_password(url: str) -> None:
    with pytest.raises(DatabaseUnusable, match=r"GARANT_BILLING_DATABASE_URL .* write %40 for @") as error:
        open_engine(url, BILLING_DATABASE)
    assert SECRET not in str(error.value)


@pytest.mark.parametrize(
    "login",
    [f"me:{SECRET}@127.0.0.1:1/x", f"me@127.0.0.1:1/x?password={SECRET}", f"me@127.0.0.1:1/x?a={SECRET}"],
)
def test_a_database_that_does_not_answer_is_named_without_its_password(login: str) -> None:
    engine = open_engine(f"postgresql://{login}", BILLING_DATABASE)
    with pytest.raises(DatabaseUnusable, match=r"cannot be used.*GARANT_BILLING_DATABASE_URL") as error:
        migrate(engine, BILLING_DATABASE)
    assert SECRET not in str(error.value)


@pytest.mark.parametrize("value", ["", " \n", "schlüssel", "two words"])
def test_a_token_that_no_header_can_hold_is_refused(
    value: str, clean_environment: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (tmp_path / "billing.token").write_text(value)
    for read in (service_token, caller_token):
        with pytest.raises(TokenMissing, match=r"billing\.token .*remove it"):
            read(TOKEN, SecretStr(""), tmp_path)
    clean_environment.setenv("GARANT_BILLING_TOKEN", value)
    with pytest.raises(TokenMissing, match=r"^GARANT_BILLING_TOKEN "):
        service_token(TOKEN, SecretStr(value), tmp_path)


def test_only_its_user_can_read_a_database_and_its_folder(tmp_path: Path) -> None:
    home = tmp_path / "new" / ".garant"
    before = os.umask(0)
    try:
        for start in ("first", "after something made it readable"):
            engine = open_engine(f"sqlite:///{home / 'billing.db'}", BILLING_DATABASE)
            with write_transaction(engine) as connection:
                connection.execute(text("CREATE TABLE IF NOT EXISTS x (y INTEGER)"))
            files = {file.name: file for file in home.iterdir()}
            assert set(files) == {"billing.db", "billing.db-wal", "billing.db-shm"}
            assert {_mode(file) for file in files.values()} == {0o600}, start
            assert _mode(home) == _mode(home.parent) == 0o700, start
            for path in (home, *files.values()):
                path.chmod(0o755)
    finally:
        os.umask(before)


def _mode(path: Path) -> int:
    return stat.S_IMODE(path.stat().st_mode)
