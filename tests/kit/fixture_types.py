"""The types of the fixtures that start servers."""

from __future__ import annotations

from collections.abc import Callable

from cli.local.local_kafka import LocalKafka
from tests.kit.mail.servers import MailServer

StartKafka = Callable[..., LocalKafka]
StartMail = Callable[..., MailServer]
