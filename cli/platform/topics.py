"""`garant platform topics`: lists, creates and corrects Garant's topics, so that the broker matches the
registry in shared/topics.py.

Everything is compared first, and settings are changed before topics are created. So if the broker refuses the
first change, nothing has been changed. Settings that only make compaction begin sooner come last and never
fail the command, because some providers lock them and the upgrade hook's Kafka user may not change them.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

import click
from kafka.errors import ClusterAuthorizationFailedError, KafkaError, TopicAuthorizationFailedError
from msgspec import Struct, structs

from cli.local.find_broker import connect_kafka
from cli.terminal.options import json_option
from cli.terminal.output import print_rows
from garant.errors import OperatorError
from shared.kafka.permissions import permission_missing
from shared.kafka.security import SECURITY_GUIDE, identity
from shared.kafka.topic_admin import (
    BrokerLayout,
    TopicsMissing,
    change_topic_settings,
    create_topics,
    describe_layout,
    describe_topic_settings,
    layout_problems,
    may_not_create,
    topic_config,
)
from shared.kafka.topic_policy import COMPACTION_SETTINGS, TopicsRefused, broker_reason, explain_need
from shared.settings import KafkaSettings
from shared.topics import TOPICS, Topic

_RETENTION = ("retention.ms", "retention.bytes")
_MINIMUMS = ("max.message.bytes", "min.insync.replicas")
"""Topic settings for which a higher value is accepted, as lowering it could refuse records that fit today."""
_SETTLE_S = 3.0
"""How long a broker may take to show a setting that was just changed (s)."""


class PlanRefused(OperatorError):
    """The topics cannot be created or corrected. The message has a line for each reason, and says whether
    anything was changed."""


@click.group(invoke_without_command=True)
@json_option
@click.pass_context
def topics(context: click.Context, as_json: bool) -> None:
    """List the topics, and whether the broker has them.

    `garant platform topics apply` creates those that are missing.
    """
    if context.invoked_subcommand is not None:
        return
    settings = connect_kafka()
    existing = describe_layout(settings).topics
    rows = [
        {
            "topic": settings.topic(topic),
            "key": topic.key,
            "partitions": settings.partitions(topic),
            "kept": "last of each key" if topic.compacted else _retention(topic.kept_ms),
            "timestamps": "broker" if topic.append_time else "sender",
            "exists": settings.topic(topic) in existing,
        }
        for topic in TOPICS
    ]
    columns = ("topic", "key", "partitions", "kept", "timestamps", "exists")
    print_rows(rows, columns, as_json, exists=lambda row: "yes" if row["exists"] else "missing")


@topics.command("apply")
@click.option("--dry-run", is_flag=True, help="Only show what would be done.")
def apply_topics(dry_run: bool) -> None:
    """Create missing topics; correct the settings of the others.

    Everything is checked first. If the number of partitions differs, or if records would be deleted sooner
    than now, nothing is changed, and a message says what to do.
    """
    settings = connect_kafka()
    plan = prepare_plan(settings)
    left = () if dry_run else apply_plan(settings, plan)
    not_changed = {(one.topic, one.setting) for one in left}
    done = tuple(one for one in plan.change if (one.topic, one.setting) not in not_changed)
    _print_plan(settings, structs.replace(plan, change=done), dry_run)
    for one in left:
        click.echo(f"warning: {one.topic} {one.setting} is {one.present}, not {one.wanted}")
    if left:
        click.echo(
            "Garant works like this, but old snapshots take disk for longer. Run `garant platform topics "
            "apply` as a super user; if you did, your provider does not allow these values."
        )


def _print_plan(settings: KafkaSettings, plan: TopicPlan, dry_run: bool) -> None:
    created, changed = ("would be created", "would be changed") if dry_run else ("created", "changed")
    for topic in plan.create:
        click.echo(
            f"{created}: {settings.topic(topic)}, {settings.partitions(topic)} partitions, "
            f"{settings.replication} replicas"
        )
    for change in plan.change:
        click.echo(f"{changed}: {change.topic} {change.setting} {change.present} -> {change.wanted}")
    for change in plan.keep:
        click.echo(
            f"unchanged: {change.topic} {change.setting} is {change.present}, {change.wanted} would be enough"
        )
    click.echo(
        f"{len(plan.create)} topics {created}, {len(plan.change)} settings {changed}, "
        f"{len(TOPICS)} topics in total at {settings.bootstrap}"
    )


def _retention(kept_ms: int | None) -> str:
    return "for ever" if kept_ms is None else f"{kept_ms // 86_400_000} days"


def prepare_plan(settings: KafkaSettings) -> TopicPlan:
    """Returns what `apply_plan` has to do. Changes nothing.

    Raises PlanRefused if a person has to decide or the broker would not create a topic, TopicsMissing if we
    may not create topics, and PermissionMissing.
    """
    layout = describe_layout(settings)
    plan = plan_topics(settings, layout, _describe_settings(settings, list(layout.topics)))
    if plan.refusals:
        raise PlanRefused("\n".join([*plan.refusals, "Nothing was changed."]))
    try:
        _create_topics(settings, plan.create, only_check=True)
    except TopicsMissing as error:
        if not all(topic.optional for topic in plan.create):
            raise
        # An earlier release's admin user may not create newer optional topics. That must not fail an upgrade.
        click.echo(f"warning: {error} Until then only the features that use these topics cannot work.")
        return structs.replace(plan, create=())
    return plan


def apply_plan(settings: KafkaSettings, plan: TopicPlan) -> tuple[SettingChange, ...]:
    """Carries out the plan, and returns the compaction settings that the broker did not accept. Raises
    PlanRefused. After a failure, running it again does the rest."""
    needed = [one for one in plan.change if one.setting not in COMPACTION_SETTINGS]
    _change_settings(settings, needed)
    _create_topics(settings, plan.create, only_check=False)
    if not plan.create and not plan.change:
        return ()
    if needed:  # a change replaces all of a topic's own settings, so the next one must see this one
        _check_taken(settings, plan, needed)
    taken = _change_compaction(settings, [one for one in plan.change if one.setting in COMPACTION_SETTINGS])
    return _check_taken(settings, plan, taken)


def _change_compaction(settings: KafkaSettings, changes: Sequence[SettingChange]) -> list[SettingChange]:
    """Applies the changes of compaction settings that the broker accepts, and returns those changes."""
    taken: list[SettingChange] = []
    for setting in COMPACTION_SETTINGS:
        if more := [one for one in changes if one.setting == setting]:
            with suppress(PlanRefused):  # refused changes are reported later
                _change_settings(settings, [*taken, *more])
                taken += more
    return taken


def _check_taken(
    settings: KafkaSettings, plan: TopicPlan, awaited: Sequence[SettingChange]
) -> tuple[SettingChange, ...]:
    """Reads the topics' settings back, because some providers accept a new value but keep their own. Waits
    briefly for the `awaited` changes to show. Returns the compaction settings that still differ from the
    registry. Raises PlanRefused if any other setting differs."""
    names = {one.topic for one in plan.change} | {settings.topic(topic) for topic in plan.create}
    waiting_for = {(one.topic, one.setting) for one in awaited}
    deadline = time.monotonic() + _SETTLE_S
    while True:
        present = _describe_settings(settings, sorted(names))
        left = [one for one in _differences(settings, present) if not _is_enough(one)]
        if time.monotonic() >= deadline or not any((one.topic, one.setting) in waiting_for for one in left):
            break
        time.sleep(0.1)
    if needed := [one for one in left if one.setting not in COMPACTION_SETTINGS]:
        raise PlanRefused(
            "\n".join(
                f"The broker at {settings.bootstrap} keeps {one.setting} of {one.topic} at "
                f"{one.present or 'a value that it does not show'}, not {one.wanted}. "
                + explain_need(one.setting)
                for one in needed
            )
        )
    return tuple(left)


def _describe_settings(settings: KafkaSettings, names: Sequence[str]) -> dict[str, dict[str, str]]:
    try:
        return describe_topic_settings(settings, names)
    except TopicAuthorizationFailedError as error:
        raise permission_missing(settings, "describe the settings of topics") from error


def _create_topics(settings: KafkaSettings, topics: Sequence[Topic], *, only_check: bool) -> None:
    if not topics:
        return
    then = "Nothing was changed." if only_check else "Fix this and run the command again."
    try:
        create_topics(settings, topics, only_check=only_check)
    except TopicsRefused as error:
        raise PlanRefused(f"{error}\n{then}") from error
    except (TopicAuthorizationFailedError, ClusterAuthorizationFailedError) as error:
        raise may_not_create(settings, topics) from error
    except KafkaError as error:
        raise PlanRefused(
            f"The broker at {settings.bootstrap} does not create the topics: {broker_reason(error)}. {then}"
        ) from error


def _change_settings(settings: KafkaSettings, changes: Sequence[SettingChange]) -> None:
    wanted: dict[str, dict[str, str]] = {}
    for change in changes:
        wanted.setdefault(change.topic, {})[change.setting] = change.wanted
    if not wanted:
        return
    present = describe_topic_settings(settings, list(wanted), only_own=True)
    try:
        change_topic_settings(settings, {name: present[name] | wanted[name] for name in wanted})
    except TopicAuthorizationFailedError as error:
        raise _may_not_change(settings, changes) from error
    except KafkaError as error:
        raise PlanRefused(
            f"The broker at {settings.bootstrap} refuses settings of topics: {type(error).__name__}, "
            f"{error.args[0]}. Fix this and run the command again."
        ) from error


def _may_not_change(settings: KafkaSettings, changes: Sequence[SettingChange]) -> PlanRefused:
    listed = ", ".join(
        f"{change.topic} {change.setting} {change.present} -> {change.wanted}" for change in changes
    )
    return PlanRefused(
        f"The broker at {settings.bootstrap} does not allow {identity(settings)} to change settings of "
        f"topics: {listed}. Run `garant platform topics apply` as a super user; {SECURITY_GUIDE}. "
        "Nothing was changed."
    )


class SettingChange(Struct, frozen=True):
    """A topic's setting that differs from the registry. Topic and setting are named as on the broker."""

    topic: str
    setting: str
    present: str
    wanted: str


class TopicPlan(Struct, frozen=True):
    """The topics to `create` and the settings to `change`. `keep` has the settings that differ from the
    registry but are good enough. If there are `refusals`, no part of the plan may be carried out."""

    create: tuple[Topic, ...]
    change: tuple[SettingChange, ...]
    keep: tuple[SettingChange, ...]
    refusals: tuple[str, ...]


def plan_topics(
    settings: KafkaSettings, layout: BrokerLayout, present: Mapping[str, Mapping[str, str]]
) -> TopicPlan:
    """Returns the plan that makes a broker with this `layout` match the registry. `present` has the current
    settings of each topic, by topic name."""
    create = tuple(topic for topic in TOPICS if settings.topic(topic) not in layout.topics)
    refusals = layout_problems(settings, layout)
    change, keep = [], []
    for difference in _differences(settings, {name: present[name] for name in layout.topics}):
        if _deletes_sooner(difference):
            refusals.append(_refusal(settings, difference))
        elif _is_enough(difference):
            keep.append(difference)
        else:
            change.append(difference)
    return TopicPlan(create, tuple(change), tuple(keep), tuple(refusals))


def _differences(
    settings: KafkaSettings, present: Mapping[str, Mapping[str, str]]
) -> Iterator[SettingChange]:
    """Yields what differs from the registry in the topics that are `present`."""
    for topic in TOPICS:
        if (name := settings.topic(topic)) not in present:
            continue
        for setting, wanted in topic_config(topic, settings.replication).items():
            found = present[name].get(setting) or ""
            # A broker may lack these settings. Redpanda, for example, always replicates to a majority.
            if not found and setting in (*COMPACTION_SETTINGS, "min.insync.replicas"):
                continue
            if float(found) != float(wanted) if setting in COMPACTION_SETTINGS else found != wanted:
                yield SettingChange(name, setting, found, wanted)


def _is_enough(difference: SettingChange) -> bool:
    """Whether the present value is as good as the registry's, or better."""
    if difference.setting in COMPACTION_SETTINGS:
        return 0 <= float(difference.present) < float(difference.wanted)
    return difference.setting in _MINIMUMS and _number(difference.present) > _number(difference.wanted)


def _deletes_sooner(difference: SettingChange) -> bool:
    """Whether the change would delete records sooner than now.

    A change to the cleanup policy "delete" does not count, as the retention settings are compared separately.
    """
    if difference.setting in _RETENTION:
        return _limit(difference.wanted) < _limit(difference.present)
    compacts, compacted = "compact" in difference.wanted, "compact" in difference.present
    return difference.setting == "cleanup.policy" and compacts and not compacted


def _refusal(settings: KafkaSettings, difference: SettingChange) -> str:
    topic, setting, wanted = difference.topic, difference.setting, difference.wanted
    return (
        f"Topic {topic} has {setting} {difference.present}, but the registry has {wanted}: records would be "
        "deleted sooner than now. If you want that, run: kafka-configs.sh --bootstrap-server "
        f"{settings.bootstrap} --command-config admin.properties --alter --entity-type topics --entity-name "
        f"{topic} --add-config {setting}={wanted}"
    )


def _limit(value: str) -> float:
    """Returns a retention limit as a number, with infinity for Kafka's -1 (no limit)."""
    number = _number(value)
    return float("inf") if number < 0 else number


def _number(value: str) -> int:
    return int(value or "-1")
