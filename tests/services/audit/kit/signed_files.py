"""Signs a story's evidence and monthly list, and checks them as a customer does."""

from datetime import date

from click.testing import CliRunner
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from cli.main import app
from garant.events.codec import encode, encode_entry
from services.audit.evidence.replay_file import make_evidence
from services.audit.evidence.signed_files import read_signed_file
from services.audit.figures.monthly_list import list_month
from shared.security.signatures import public_pem, sign
from tests.services.audit.kit.evidence import Entries
from tests.services.sla.kit.story import instant

KEY = Ed25519PrivateKey.from_private_bytes(bytes(32))
OUTAGE = ("2026-11-10 10:00", "2026-11-10 22:00")


def evidence(entries, stated=()):
    return sign(make_evidence(Entries(entries, stated=stated), "A-1").content, KEY)


def signed_list(past, month=date(2026, 11, 1)):
    own = [name for name, one in past.subscriptions.items() if one.account == "A-1"]
    return sign(list_month("A-1", [(past, own)], month).model_dump_json().encode() + b"\n", KEY)


def read(signed):
    return read_signed_file(signed, [KEY.public_key()])


def check(folder, file, *since, options=()):
    (folder / "key.pem").write_text(public_pem(KEY.public_key()))
    arguments = ["evidence", "check", "--key", str(folder / "key.pem"), *options]
    for number, content in enumerate((file, *since)):
        (folder / str(number)).write_bytes(content)
        arguments.append(f"{'--since=' if number else ''}{folder / str(number)}")
    result = CliRunner().invoke(app, arguments, catch_exceptions=False)
    return result.exit_code, result.output


def with_old_event(entries, event):
    return [*entries[:3], encode_entry(instant("2026-11-01 00:00"), encode(event)), *entries[3:]]
