"""Finds out which settings a broker accepts for new topics: managed Kafkas have policies that refuse some."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from kafka.admin import NewTopic
from kafka.errors import InvalidConfigurationError, InvalidRequestError, KafkaError, PolicyViolationError

from garant.errors import OperatorError

MANAGED_GUIDE = "docs/operations/kafka.md says what providers allow"
POLICY_ERRORS = (PolicyViolationError, InvalidConfigurationError, InvalidRequestError)
"""The errors with which brokers refuse a topic setting or its value."""
COMPACTION_SETTINGS = ("min.cleanable.dirty.ratio", "segment.bytes", "segment.ms")
"""Optional settings that make compaction start sooner. Without them, snapshots only take more disk space."""
_LEFT_TO_PROVIDER = (*COMPACTION_SETTINGS, "min.insync.replicas")
_NEEDED_FOR = {
    "cleanup.policy": "snapshots are compacted, and history is not",
    "retention.ms": "the history must be kept",
    "retention.bytes": "the history must be kept",
    "message.timestamp.type": "the broker's clock says when a result or a journal entry arrived",
    "max.message.bytes": "a larger record would be refused",
    "min.insync.replicas": "an acknowledged record must survive the loss of a broker",
}


class TopicsRefused(OperatorError):
    """The broker does not accept topics as Garant needs them. The message has a line for each reason."""


def fit_to_policy(admin: Any, requests: Sequence[Any]) -> list[Any]:
    """Returns the `requests` for new topics without the optional settings that the broker refuses.

    Creates nothing. Raises TopicsRefused if anything else is refused, and the client library's errors.
    """
    if not _refusal(admin, requests):
        return list(requests)
    problems: dict[str, None] = {}
    answers: dict[tuple[str, str], str] = {}  # a policy says the same for every topic
    fitted = []
    for request in requests:
        if reason := _refusal(admin, [_with_config(request, {})]):
            raise TopicsRefused(
                f"The broker refuses topic {request.name} with {request.num_partitions} partitions and "
                f"{request.replication_factor} replicas ({reason}). Set GARANT_KAFKA_REPLICATION to what it "
                "asks for, usually 3; if partitions are too many, lower GARANT_KAFKA_TARGET_PARTITIONS and "
                f"GARANT_KAFKA_ACCOUNT_PARTITIONS. {MANAGED_GUIDE}."
            )
        accepted = {}
        for name, value in request.topic_configs.items():
            if (name, value) not in answers:
                answers[name, value] = _refusal(admin, [_with_config(request, {name: value})])
            if not (reason := answers[name, value]):
                accepted[name] = value
            elif name not in _LEFT_TO_PROVIDER:
                problems[f"The broker refuses {name}={value} ({reason}). {explain_need(name)}"] = None
        fitted.append(_with_config(request, accepted))
    if not problems and (reason := _refusal(admin, fitted)):
        problems[f"The broker refuses the topics together ({reason}). {MANAGED_GUIDE}."] = None
    if problems:
        raise TopicsRefused("\n".join(problems))
    return fitted


def explain_need(setting: str) -> str:
    """A sentence on why Garant cannot do without a setting, and what to do."""
    return (
        f"Garant needs that, because {_NEEDED_FOR[setting]}: have your provider allow it, or choose a plan "
        f"that does; {MANAGED_GUIDE}."
    )


def broker_reason(error: KafkaError) -> str:
    """Returns the broker's message, without the copy of the request that the client library adds."""
    message = re.search(r"error_message=(['\"])((?:\\.|.)+?)\1", str(error))
    text = message[2].replace("\\'", "'").rstrip(".") if message else ""
    return f"{type(error).__name__}, {text}" if text else type(error).__name__


def _refusal(admin: Any, requests: Sequence[Any]) -> str:
    """Why the broker would not create these topics; empty if it would."""
    try:
        admin.create_topics(requests, validate_only=True)
    except POLICY_ERRORS as error:
        return broker_reason(error)
    return ""


def _with_config(request: Any, config: Mapping[str, str]) -> Any:
    return NewTopic(request.name, request.num_partitions, request.replication_factor, topic_configs=config)
