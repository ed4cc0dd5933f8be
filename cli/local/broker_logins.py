"""Kafka logins for `garant up`, for when its public processes run as separate operating system users.

Without logins, an attacker who took over a public process could publish terms or delete the journal.
"""

from __future__ import annotations

import os
import secrets
from pathlib import Path

from pydantic import SecretStr

from shared.kafka.permissions import user
from shared.security.private_files import create_atomically
from shared.security.tokens import PORTAL_TOKEN, service_token
from shared.settings import LOCAL_KAFKA_PASSWORD, LOCAL_KAFKA_USER, KafkaSettings

RECEIVER_PASSWORD = "kafka/receiver-password"  # noqa: S105
"""The file in GARANT_HOME with the password of the receiver, the only public process that has a login."""


def require_logins(home: Path, kafka: KafkaSettings) -> dict[str, str]:
    """Creates passwords for the services and the receiver. Returns broker properties that admit only them."""
    own, public = create_password(home / LOCAL_KAFKA_PASSWORD), create_password(home / RECEIVER_PASSWORD)
    logins = (
        f'org.apache.kafka.common.security.plain.PlainLoginModule required username="{LOCAL_KAFKA_USER}" '
        f'password="{own}" user_{LOCAL_KAFKA_USER}="{own}" user_{user(kafka, "receiver")}="{public}";'
    )
    return {
        "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
        "listener.name.controller.plain.sasl.jaas.config": logins,
        "listener.name.plaintext.plain.sasl.jaas.config": logins,
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": f"User:{LOCAL_KAFKA_USER}",
    }


def create_portal_token(home: Path) -> str:
    """Returns the portal's API token, creating it in `home` if it is missing. The portal cannot do that."""
    return service_token(PORTAL_TOKEN, SecretStr(os.environ.get(PORTAL_TOKEN.setting, "")), home)


def create_password(path: Path) -> str:
    """Returns the password in the file, which is created if it is missing."""
    create_atomically(path, secrets.token_hex(24).encode())
    return path.read_text()
